package command

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// addDeadFilter adds the flags that select dead letters, and returns a function that builds the query after parsing.
// The flags --kind, --error and --group reject an empty value, which is probably an unset shell variable and would
// select everything. Durations such as "2h" are converted to times once, so that all requests of a command cover the
// same period.
func addDeadFilter(command *cobra.Command) func() api.DeadQuery {
	var q api.DeadQuery
	flags, now := command.Flags(), time.Now()
	key := addKeyFlag(command)
	flags.StringVar(&q.ID, "id", "", "only this id; show, retry and purge need --key if several tenants have it")
	addKindFlag(command, &q.Kind)
	reasons := strings.Join(api.DeadReasons(), ", ")
	flags.Func("reason", "only this `reason`: "+reasons, func(value string) error {
		if value != "" && !slices.Contains(api.DeadReasons(), value) {
			return fmt.Errorf("use one of %s; to select by the text of the error, use --error", reasons)
		}
		q.Reason = value
		return nil
	})
	flags.Func("error", "only dead letters whose last error contains this `text`", setNonEmpty(&q.Error))
	flags.Func("group", "only the group with this `id`, as shown by \"dead summary\"", setNonEmpty(&q.Group))
	flags.Func("since", "only jobs that failed at this `time` or later; 2h means two hours ago", setTimeOrAgo(&q.Since, now))
	flags.Func("until", "only jobs that failed at this `time` or earlier; 2h means two hours ago", setTimeOrAgo(&q.Until, now))
	return func() api.DeadQuery {
		q.Key = key()
		return q
	}
}

// checkNoEmptyFilter returns a usage error if the command line has an empty --id or --reason. Commands that change dead
// letters call it, because such a filter would select everything.
func checkNoEmptyFilter(command *cobra.Command, q api.DeadQuery) error {
	if command.Flags().Changed("id") && q.ID == "" || command.Flags().Changed("reason") && q.Reason == "" {
		return usagef("--id and --reason cannot be empty: give a value, or leave the flag out")
	}
	return nil
}

// setNonEmpty returns a flag setter that stores its value in target, and rejects an empty value.
func setNonEmpty(target *string) func(string) error {
	return func(value string) error {
		if value == "" {
			return errors.New("give a value, or leave the flag out")
		}
		*target = value
		return nil
	}
}

// setTimeOrAgo returns a flag setter that stores a time in target. The value is a timestamp, or a duration before now.
func setTimeOrAgo(target *time.Time, now time.Time) func(string) error {
	return func(value string) (err error) {
		*target, err = parse.TimeOrAgo(value, now)
		return err
	}
}

// olderAgentRefusal matches the error messages of an older agent that does not support a filter or a call.
var olderAgentRefusal = regexp.MustCompile(
	`^parameter "\w+"( is unknown here|: this call takes none)|^the body cannot be read \((.*unknown|until cannot be)|^"summary" is no dead letter|^(the API has )?no such call`)

func isOlderAgentRefusal(err error) bool {
	refusal, ok := errors.AsType[*api.Error](err)
	return ok && (refusal.Code == api.CodeBadRequest || refusal.Code == api.CodeNotFound) && olderAgentRefusal.MatchString(refusal.Message)
}

// explainOlderAgent wraps err with advice to upgrade if it shows that the agent is too old for the request. It returns
// other errors unchanged.
func explainOlderAgent(err error) error {
	if isOlderAgentRefusal(err) {
		return fmt.Errorf("nothing was changed, because the agent runs an older version than this command. Upgrade the agent first (%w)", err)
	}
	return err
}

// resolveDeadLetter returns the sequence of the single dead letter that the command line selects, either by a sequence
// in args[1] or by the id in q. If one tenant has several dead letters with that id, it picks the latest. If several
// tenants have the id, it returns a usage error.
func resolveDeadLetter(ctx context.Context, c *client.Client, args []string, q api.DeadQuery) (uint64, error) {
	seqs, err := parseSequences(args[1:])
	switch {
	case err != nil:
		return 0, err
	case len(seqs) == 1 && q == api.DeadQuery{}:
		return seqs[0], nil
	case len(seqs) > 0 || q.ID == "":
		return 0, usagef("select the dead letter either by SEQ, or by --id with --key")
	}
	latest, err := latestDeadLetter(ctx, c, args[0], q)
	if err != nil {
		return 0, err
	}
	if latest == nil {
		return 0, fmt.Errorf("queue %s has no matching dead letter with the id %s: fairlead dead list shows the existing ones", args[0], quote(q.ID))
	}
	return latest.Seq, nil
}
