package command

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

func (a *app) schedulesCommand() *cobra.Command {
	command := &cobra.Command{
		Use:     "schedules list|show|set|run|pause|resume|delete QUEUE",
		Aliases: []string{"schedule"},
		Short:   "Show, set, run, pause or delete the schedules of a queue",
		Long: `A schedule publishes a recurring job. Each schedule has a name, and different tenants can use the
same name. The list also includes schedules that are defined in the configuration file. To change
one of those schedules, edit the configuration.`,
		Example: `  fairlead schedules set reports weekly --key acme --cron '0 8 * * 1' --timezone Europe/Berlin '{"report":"weekly"}'
  fairlead schedules list reports --key acme
  fairlead schedules delete reports weekly --key acme`,
	}
	command.AddCommand(a.schedulesListCommand(), a.schedulesShowCommand(), a.schedulesSetCommand(), a.schedulesRunCommand(),
		a.schedulesPauseCommand(), a.schedulesResumeCommand(), a.schedulesDeleteCommand())
	return command
}

func (a *app) schedulesListCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "list QUEUE",
		Short: "List schedules by tenant and name",
		Example: `  fairlead schedules list reports --key acme
  fairlead schedules list reports --failing -o json`,
		Args: cobra.ExactArgs(1),
	}
	socket, key, output := a.addAdminFlag(command), addKeyFlag(command), addOutputFlag(command, "table", "json")
	most := addNumberFlag(command, "max", 100, math.MaxInt, "maximum number of schedules")
	after := command.Flags().String("after", "", "show the next page; pass the cursor that was printed with the previous page")
	failing := command.Flags().Bool("failing", false, "only schedules whose latest job could not be published")
	command.ValidArgsFunction = completeQueue(socket)
	command.RunE = socket.withClient(func(ctx context.Context, c *client.Client, args []string) error {
		list, err := fetchSchedules(ctx, c, args[0], api.ScheduleQuery{Key: key(), Max: *most, After: *after}, *failing)
		if err != nil {
			return err
		}
		return printResult(a, output, list, printScheduleList)
	})
	return command
}

// fetchSchedules requests pages of schedules until it has q.Max of them or reaches the end. If onlyFailing is true, it
// keeps only the schedules that have an error.
func fetchSchedules(ctx context.Context, c *client.Client, queue string, q api.ScheduleQuery, onlyFailing bool) (*api.ScheduleList, error) {
	all := &api.ScheduleList{Schedules: []api.Schedule{}}
	for most := q.Max; ; q.After = all.Next {
		q.Max = min(most-len(all.Schedules), api.MaxSchedulesPage)
		callCtx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errAgentTimeout)
		page, err := c.Schedules(callCtx, queue, q)
		cancel()
		if err != nil {
			return nil, err
		}
		all.Schedules = append(all.Schedules, slices.DeleteFunc(page.Schedules, func(s api.Schedule) bool { return onlyFailing && s.LastError == "" })...)
		if all.Next = page.Next; all.Next == "" || len(all.Schedules) >= most {
			return all, nil
		}
	}
}

func printScheduleList(w io.Writer, list *api.ScheduleList) {
	columns := []any{"TENANT", "NAME", "WHEN", "FROM", "NEXT", "LAST", "ERROR"}
	if slices.ContainsFunc(list.Schedules, func(s api.Schedule) bool { return s.Paused != nil }) {
		columns = append(columns, "STATE")
	}
	t := newTable(w, columns...)
	for i := range list.Schedules {
		s := &list.Schedules[i]
		cells := []any{
			keyName(s.Key), s.Name, scheduleTimes(s), s.From, formatNextTick(s), formatTick(s.LastAt),
			cmp.Or(describeSkip(s), firstLine(s.LastError)), describeSchedulePause(s),
		}
		t.row(cells[:len(columns)]...)
	}
	t.flush()
	if list.Next != "" {
		fmt.Fprintf(w, "there are more: add --after %s\n", printable(list.Next))
	}
}

// describeSkip says which job kept the latest tick from publishing. It returns "" if that tick was not skipped.
func describeSkip(s *api.Schedule) string {
	if s.SkippedAt == nil {
		return ""
	}
	return fmt.Sprintf("skipped %s, because job %s had not ended", formatTick(s.SkippedAt), s.BlockedBy)
}

func scheduleTimes(s *api.Schedule) string {
	if s.Every != "" {
		return "every " + s.Every
	}
	if s.Missing {
		return "-"
	}
	return strings.TrimSpace(s.Cron + " " + s.Timezone)
}

func formatTick(t *time.Time) string {
	if t == nil {
		return "-"
	}
	return t.UTC().Format(time.RFC3339)
}

func (a *app) schedulesShowCommand() *cobra.Command {
	command := &cobra.Command{
		Use:     "show QUEUE NAME",
		Short:   "Show a schedule with its payload",
		Example: `  fairlead schedules show reports weekly --key acme`,
		Args:    cobra.ExactArgs(2),
	}
	key := command.Flags().String("key", "", "the schedule's tenant")
	setQuery(a, command, a.addAdminFlag(command), func(ctx context.Context, c *client.Client, args []string) (*api.Schedule, error) {
		return c.FindSchedule(ctx, args[0], args[1], *key)
	}, printSchedule)
	return command
}

func printSchedule(w io.Writer, s *api.Schedule) {
	line := func(name, value string) {
		if value != "" {
			fmt.Fprintf(w, "%s: %s\n", printable(name), printable(value))
		}
	}
	line("schedule", s.Name)
	line("tenant", s.Key)
	line("when", scheduleTimes(s))
	line("from", s.From)
	line("state", describeSchedulePause(s))
	line("next", formatNextTick(s))
	line("last", formatTick(s.LastAt))
	line("error", s.LastError)
	line("latest tick", describeSkip(s))
	line("dedup", string(s.Dedup))
	for _, name := range slices.Sorted(maps.Keys(s.Options)) {
		value := s.Options[name]
		if name == "fairlead-lock" {
			value, _ = headers.ParseLock(value) // a name that cannot be decoded is printed unchanged
		}
		line(strings.TrimPrefix(name, "fairlead-"), value)
	}
	line("data", string((&api.Content{Data: s.Data, DataBase64: s.DataBase64}).Payload()))
}

func (a *app) schedulesSetCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "set QUEUE NAME [DATA | -]",
		Short: "Create or replace a schedule",
		Long: `Create or replace a schedule. At each scheduled time, the schedule publishes a job with DATA as its
payload. Pass - to read the payload from stdin. Without DATA, the payload is empty.

You can safely run this command again for an existing schedule. If --cron or --every has not
changed, the next jobs are still published at their original times.`,
		Example: `  fairlead schedules set reports weekly --key acme --cron '0 8 * * 1' --timezone Europe/Berlin '{"report":"weekly"}'
  fairlead schedules set sync crm --key acme --every 5m --dedup unfinished`,
		Args: cobra.RangeArgs(2, 3),
	}
	var when client.When
	f, flags := addPublishFlags(command), command.Flags()
	for _, name := range []string{"id", "replace", "delay", "at"} {
		flags.Lookup(name).Hidden = true // schedules do not support these; the agent's error explains why
	}
	flags.Lookup("dedup").Usage = `pass "unfinished" to skip a scheduled job if the previous job has not ended`
	flags.Lookup("ttl").Usage = "each job expires this long after its scheduled time"
	flags.StringVar(&when.Cron, "cron", "", "a cron expression: minute, hour, day of the month, month, day of the week")
	flags.StringVar(&when.Timezone, "timezone", "", "the time zone of --cron, such as Europe/Berlin (default UTC)")
	addDurationFlag(command, &when.Every, "every", time.Second, "the interval between jobs, as an alternative to --cron")
	command.MarkFlagsOneRequired("cron", "every")
	command.MarkFlagsMutuallyExclusive("cron", "every")
	command.MarkFlagsMutuallyExclusive("timezone", "every")
	output := addOutputFlag(command, "table", "json")
	command.RunE = a.addAdminFlag(command).withClient(func(ctx context.Context, c *client.Client, args []string) error {
		m, err := a.readMessage(f, append(args[2:], "")[:1])
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errAgentTimeout)
		defer cancel()
		s, err := c.Schedule(ctx, args[0], args[1], when, m)
		if err != nil {
			return err
		}
		ofCron, ofZone := config.Schedule{Cron: when.Cron, Timezone: when.Timezone}.Warnings()
		for _, warning := range []string{ofCron, ofZone} {
			if warning != "" {
				a.warnf("warning: %s", warning)
			}
		}
		return printResult(a, output, s, func(w io.Writer, s *api.Schedule) {
			fmt.Fprintf(w, "schedule %s is set; its next tick is at %s\n", printable(s.Name), formatTick(s.NextAt))
		})
	})
	return command
}

func (a *app) schedulesRunCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "run QUEUE NAME",
		Short: "Publish one job of a schedule now",
		Long: `Publish one extra job with the schedule's payload and options. The scheduled times do not change.
The job is published even if the schedule has --dedup unfinished and an earlier job has not ended.`,
		Example: `  fairlead schedules run reports weekly --key acme`,
		Args:    cobra.ExactArgs(2),
	}
	key := command.Flags().String("key", "", "the schedule's tenant")
	setQuery(a, command, a.addAdminFlag(command), func(ctx context.Context, c *client.Client, args []string) (*api.Published, error) {
		return c.RunSchedule(ctx, args[0], args[1], *key)
	}, func(w io.Writer, p *api.Published) {
		fmt.Fprintf(w, "published job %d to queue %s\n", p.Seq, printable(p.Queue))
	})
	return command
}

// deletedSchedule is the JSON output of "fairlead schedules delete".
type deletedSchedule struct {
	Deleted string `json:"deleted"`
	Key     string `json:"key"`
}

func (a *app) schedulesDeleteCommand() *cobra.Command {
	command := &cobra.Command{
		Use:     "delete QUEUE NAME",
		Short:   "Delete a schedule, and keep the jobs that it has already published",
		Example: `  fairlead schedules delete reports weekly --key acme`,
		Args:    cobra.ExactArgs(2),
	}
	key := command.Flags().String("key", "", "the schedule's tenant")
	setQuery(a, command, a.addAdminFlag(command), func(ctx context.Context, c *client.Client, args []string) (deletedSchedule, error) {
		found, err := c.Unschedule(ctx, args[0], args[1], *key)
		if !found {
			err = cmp.Or(err, error(&api.Error{Code: api.CodeUnknownSchedule, Message: fmt.Sprintf(
				"queue %s has no schedule %q for tenant %q: fairlead schedules list %[1]s shows the existing ones", args[0], args[1], *key)}))
		}
		return deletedSchedule{args[1], *key}, err
	}, func(w io.Writer, d deletedSchedule) { fmt.Fprintf(w, "schedule %s is deleted\n", printable(d.Deleted)) })
	return command
}
