package command

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

func printJobDetails(w io.Writer, list *api.JobList) {
	for i := range list.Jobs {
		if i > 0 {
			fmt.Fprintln(w)
		}
		printJob(w, &list.Jobs[i])
	}
	if list.Next != "" {
		fmt.Fprintln(w, "\nmore jobs have this id: select one tenant with --key, or list all of the jobs with fairlead jobs --id")
	}
}

// describeState returns the job's state, and says if a paused job sleeps.
func describeState(j *api.Job) string {
	if j.ShownState() == api.JobPaused && j.Paused == api.PauseSleep {
		return "paused (sleeping)"
	}
	return string(j.ShownState())
}

// formatRetryOf names the job that a framework's retry repeats. It returns "" for any other job.
func formatRetryOf(j *api.Job) string {
	switch {
	case j.RetryOf > 0:
		return strconv.FormatUint(j.RetryOf, 10)
	case j.Retry:
		return "an earlier job with this id"
	}
	return ""
}

func formatPause(j *api.Job) string {
	switch j.Paused {
	case api.PauseSleep:
		return "to sleep until " + cmp.Or(formatTime(j.PausedUntil), "now")
	case api.PauseSignal:
		return "to wait for a signal"
	case api.PauseBudget:
		return "until the budget allows its next step"
	case api.PauseStorage:
		return "until there is capacity to store its next step"
	case api.PauseGiveWay:
		return "to give way to another job"
	case api.PauseStopping:
		return "because its worker stopped"
	}
	return string(j.Paused)
}

func printJob(w io.Writer, j *api.Job) {
	const width = 11
	line := func(name, value string) {
		if value != "" {
			printLines(w, width, name, value)
		}
	}
	line("queue", j.Queue)
	line("seq", formatSeq(j))
	line("id", j.ID)
	line("kind", j.Kind)
	line("lock", formatLock(j.Lock, j.LockLimit))
	line("tenant", keyName(j.Key))
	line("level", strconv.Itoa(j.Priority))
	line("state", describeState(j))
	line("retry of", formatRetryOf(j))
	line("  error", j.RetryError)
	line("paused", formatPause(j))
	line("reason", j.Reason)
	if j.Paused == "" {
		line("snoozed", j.SnoozeReason)
	} else {
		line("  detail", j.SnoozeReason)
	}
	line("ahead", formatAhead(j))
	line("place", formatPlace(j))
	line("expected", formatExpectedStart(j))
	if j.HeldBack != nil {
		line("held back", j.HeldBack.Because+": "+j.HeldBack.Says)
	}
	if j.NoWorker {
		line("worker", "no worker asks for the jobs of this queue: start one, or check its log")
	}
	line("handle", j.Delayed)
	line("enqueued", formatTime(j.EnqueuedAt))
	for i, attempt := range j.Attempts {
		if i > 0 && attempt.Attempt > j.Attempts[i-1].Attempt+1 {
			line("not kept", countOf(attempt.Attempt-j.Attempts[i-1].Attempt-1, "attempt"))
		}
		line("attempt "+strconv.Itoa(attempt.Attempt), describeAttempt(attempt))
		line("  error", attempt.Error)
	}
	printSteps(line, j)
	line("progress", string(j.Progress))
	line("next at", formatTime(j.NextAt))
	line("ended", formatTime(j.EndedAt))
	line("output", string(j.Output))
	if j.OutputDropped {
		line("output", "dropped: the output exceeded history.max_output or the NATS limit, or the worker could not send it")
	}
	line("type", j.ContentType)
	for _, name := range slices.Sorted(maps.Keys(j.Headers)) {
		line("header", name+": "+j.Headers[name])
	}
	switch {
	case j.Data != nil && *j.Data == "" && j.State == api.JobDone:
		line("no payload", "the job was published with an empty one")
	case j.Data != nil:
		line("payload", *j.Data)
	case len(j.DataBase64) > 0:
		line("payload", "not text: use -o json to print it as base64")
	}
	line("no payload", j.PayloadNote)
}

// printSteps passes the job's steps, their costs and its waits for signals to the function that prints a line.
func printSteps(line func(name, value string), j *api.Job) {
	line("no steps", j.StepsNote)
	for _, step := range j.Steps {
		label := "step"
		if step.Signal {
			label = "signal"
		}
		line(label, formatTime(step.At)+" "+printable(step.Name))
		if step.Cost != nil {
			line("  cost", strconv.FormatInt(*step.Cost, 10))
		}
		line("  value", string(step.Value))
	}
	if j.StepLog != nil {
		printStepLog(line, j.StepLog)
	}
	if j.StepsCost > 0 {
		line("steps cost", strconv.FormatInt(j.StepsCost, 10))
	}
	for _, wait := range j.WaitingFor {
		line("waits for", printable(wait.Name)+" until "+formatTime(wait.Until))
	}
}

// printStepLog passes the steps and signals of a job that is done to the function that prints a line.
func printStepLog(line func(name, value string), log *api.StepLog) {
	if log.Earlier > 0 {
		line("steps", strconv.Itoa(log.Earlier)+" earlier ones are not listed")
	}
	for _, step := range log.Steps {
		label := "step"
		if step.TimedOut {
			label = "no signal"
		} else if step.Signal {
			label = "signal"
		}
		line(label, formatTime(step.At)+" "+printable(step.Name))
	}
}

func describeAttempt(a api.JobAttempt) string {
	text := cmp.Or(formatTime(a.StartedAt), "start not recorded")
	if a.Agent != "" {
		text += " at " + a.Agent
	}
	if !a.StartedAt.IsZero() && !a.EndedAt.IsZero() {
		text += ", ran " + a.EndedAt.Sub(a.StartedAt).Round(time.Millisecond).String()
	}
	return text
}

// formatPlace describes the estimated place of j among all waiting jobs. It returns "" if there is no estimate.
func formatPlace(j *api.Job) string {
	switch {
	case j.Place == nil:
		return ""
	case j.AtLeast:
		return "behind at least " + countOf(*j.Place, "job") + " of all tenants (estimate)"
	case *j.Place == 0:
		return "next to start (estimate)"
	}
	return "behind about " + countOf(*j.Place, "job") + " of all tenants (estimate)"
}

// formatExpectedStart describes when j should start. It returns "" if there is no estimate.
func formatExpectedStart(j *api.Job) string {
	switch at := j.ExpectedAt.UTC().Format(time.RFC3339); {
	case j.ExpectedAt.IsZero():
		return ""
	case j.AtLeast:
		return "to wait at least until " + at + " (estimate)"
	default:
		return "to start around " + at + " (estimate)"
	}
}
