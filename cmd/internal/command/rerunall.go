package command

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

const (
	// maxShownRefusals limits the refused jobs that "rerun --all" names on stderr.
	maxShownRefusals = 20
	// planTimeout is long, because the agent reads the payload of every selected job.
	planTimeout = 15 * time.Minute
)

// rerunToken identifies a run of "rerun --all". The agent stores it in each copy. It also holds the two times that give a
// resumed run the same selection.
type rerunToken struct {
	began  time.Time // durations such as --since 2h count back from this time
	until  time.Time // no selected job has ended later; zero until the selection is known
	random string
}

func newRerunToken() rerunToken {
	return rerunToken{began: time.Now().Truncate(time.Millisecond), random: strings.ToLower(rand.Text()[:6])}
}

func (t rerunToken) String() string {
	return strconv.FormatInt(t.began.UnixMilli(), 36) + "-" + strconv.FormatInt(t.until.UnixMicro(), 36) + "-" + t.random
}

func parseRerunToken(text string) (rerunToken, error) {
	if parts := strings.Split(text, "-"); len(parts) == 3 && len(parts[2]) == 6 {
		began, _ := strconv.ParseInt(parts[0], 36, 64)
		until, _ := strconv.ParseInt(parts[1], 36, 64)
		if t := (rerunToken{time.UnixMilli(began), time.UnixMicro(until), parts[2]}); t.String() == text {
			return t, nil
		}
	}
	return rerunToken{}, usagef("%s is not the token of a rerun: pass the one that the interrupted command has printed", quote(text))
}

// bulkRerun holds the state of one "rerun --all".
type bulkRerun struct {
	*app
	client *client.Client
	queue  string
	token  rerunToken
	result bulkReruns
}

// bulkReruns is the JSON output of "rerun --all". Failed has the errors that have stopped the command.
type bulkReruns struct {
	api.Reruns
	Skipped    []api.SkippedRerun `json:"skipped"`
	Unsearched int                `json:"unsearched,omitempty"`
	Token      string             `json:"token,omitempty"`
}

// plan fixes the selection, and returns the jobs to copy.
func (r *bulkRerun) plan(ctx context.Context, q api.JobQuery) (_ []uint64, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, planTimeout, errAgentTimeout)
	defer cancel()
	resume := ""
	if !r.token.until.IsZero() {
		if resume = r.token.String(); q.Until.IsZero() || q.Until.After(r.token.until) {
			q.Until = r.token.until
		}
	}
	if q.Key, err = tenantOfDoneJob(ctx, r.client, r.queue, q); err != nil {
		return nil, err
	}
	plan, err := r.client.PlanRerun(ctx, r.queue, q, resume)
	if err != nil {
		return nil, err
	}
	if resume == "" {
		r.token.until = plan.Until.Add(time.Microsecond - 1).Truncate(time.Microsecond)
	}
	r.result = bulkReruns{Jobs: []api.Rerun{}, Failed: []api.FailedRerun{}, Skipped: plan.Skipped, Unsearched: plan.Unsearched}
	r.warnUnsearched(plan.Unsearched)
	return plan.Seqs, nil
}

// describe returns a phrase for the number of copies, such as "3 done jobs of queue mail".
func (r *bulkRerun) describe(copies int) string {
	phrase := countOf(copies, "done job") + " of queue " + printable(r.queue)
	if skipped := len(r.result.Skipped); skipped > 0 {
		phrase += fmt.Sprintf(" (and skip %d)", skipped)
	}
	return phrase
}

// copyAll copies the jobs in order. It stops after a batch with an error that is not about one job, such as a full queue,
// because later copies would overtake that job.
func (r *bulkRerun) copyAll(ctx context.Context, seqs []uint64) error {
	ctx, stop := r.untilSignal(ctx)
	defer stop()
	r.result.Token = r.token.String()
	advice := "repeat the command with --resume " + r.result.Token
	r.warnf("copying %s; if this is interrupted, %s", r.describe(len(seqs)), advice) // a killed command cannot say it later
	bar := r.newProgressBar(int64(len(seqs)), "copying")
	defer func() { _ = bar.Finish() }()
	for batch := range slices.Chunk(seqs, api.MaxRerunBatch) {
		if err := r.copyBatch(ctx, batch); err != nil {
			return fmt.Errorf("stopped with %d of %d copies confirmed: %w. To continue where it stopped, %s",
				len(r.result.Jobs), len(seqs), cmp.Or(context.Cause(ctx), err), advice)
		}
		_ = bar.Add(len(batch))
	}
	return nil
}

func (r *bulkRerun) copyBatch(ctx context.Context, seqs []uint64) error {
	ctx, cancel := context.WithTimeoutCause(ctx, indexTimeout, errAgentTimeout)
	defer cancel()
	done, err := r.client.RerunBatch(ctx, r.queue, api.RerunBatch{Seqs: seqs, Token: r.result.Token})
	if err != nil {
		return err
	}
	r.result.Jobs = append(r.result.Jobs, done.Jobs...)
	for _, f := range done.Failed {
		if refusesOneJob(f.Error) {
			r.result.Skipped = append(r.result.Skipped, api.SkippedRerun{Seq: f.Seq, Reason: api.SkipRefused, Message: f.Error.Message})
		} else {
			r.result.Failed = append(r.result.Failed, f)
		}
	}
	if len(r.result.Failed) > 0 {
		return r.result.Failed[0].Error
	}
	return nil
}

// reportRefusals names the refused jobs on stderr, and returns an error if there are any.
func (r *bulkRerun) reportRefusals() error {
	refused := 0
	for _, s := range r.result.Skipped {
		if s.Reason != api.SkipRefused {
			continue
		}
		if refused++; refused <= maxShownRefusals {
			r.warnf("%s", printable(s.Message))
		}
	}
	switch {
	case refused > maxShownRefusals:
		return fmt.Errorf("%d of the selected jobs cannot run again; -o json gives the reason for each", refused)
	case refused > 0:
		return fmt.Errorf("%d of the selected jobs cannot run again", refused)
	}
	return nil
}

// run copies the jobs that q selects, and prints the result. It first asks for a confirmation, if ask is true.
func (r *bulkRerun) run(ctx context.Context, q api.JobQuery, ask bool, output *choiceFlag) error {
	seqs, err := r.plan(ctx, q)
	switch {
	case err != nil:
		return err
	case len(seqs) == 0 && len(r.result.Skipped) == 0:
		r.warnf("no done job matches")
	case len(seqs) == 0:
	case ask && !r.confirmPurge("Rerun "+r.describe(len(seqs))+"?"):
		return errors.New("nothing was copied")
	default:
		err = r.copyAll(ctx, seqs)
	}
	printErr := printResult(r.app, output, &r.result, printBulkReruns)
	return errors.Join(r.reportRefusals(), err, printErr)
}

func printBulkReruns(w io.Writer, done *bulkReruns) {
	fmt.Fprintf(w, "%s copied\n", countOf(len(done.Jobs), "job"))
	counts := map[api.SkipReason]int{}
	for _, s := range done.Skipped {
		counts[s.Reason]++
	}
	for _, line := range []struct {
		reason api.SkipReason
		why    string
	}{
		{api.SkipCopied, "copied before the interruption"},
		{api.SkipSameJob, "a later rerun or retry is selected too"},
		{api.SkipInChain, "run by the chain of another selected task"},
		{api.SkipRefused, "cannot run again"},
	} {
		if n := counts[line.reason]; n > 0 {
			fmt.Fprintf(w, "%s skipped: %s\n", countOf(n, "job"), line.why)
		}
	}
}
