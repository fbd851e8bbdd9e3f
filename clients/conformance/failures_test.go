package conformance

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// hookVariable has a conformance program print what its error hook gets.
const hookVariable = "FAIRLEAD_TEST_HOOK"

// A failure is one way in which an attempt can fail.
type failure struct {
	payload string
	cause   string // a part of the line that reports it
	timeout time.Duration
}

// failures has the ways by name. A job has its way's name in its tenant, its kind and its id.
var failures = map[string]failure{
	"error":       {payload: `{"fail":"error"}`, cause: "as asked"},
	"deep":        {payload: `{"fail":"deep"}`, cause: "no invoice"},
	"odd":         {payload: `{"odd":0}`},
	"unprintable": {payload: `{"odd":6}`},
	"rejection":   {payload: `{"fail":"reject"}`, cause: "bad"},
	"wrapped":     {payload: `{"fail":"reject","wrap":true}`, cause: "bad"},
	"delay":       {payload: `{"fail":"later","after_ms":3600000}`},
	"step":        {payload: `{"steps":[{"name":"a","fail":true}]}`, cause: "as asked"},
	"hidden":      {payload: `{"steps":[{"name":"a","bytes":300000,"swallow":true}]}`, cause: "step"},
	"slow":        {payload: slow, cause: "timeout", timeout: time.Second},
	"stuck":       {payload: hung, cause: "timeout", timeout: time.Second},
	"typed-in":    {payload: `{"typed":"payload"}`, cause: "payload is not valid"},
	"typed-out":   {payload: `{"typed":"output"}`, cause: "output is not valid"},
	"typed-last":  {payload: `{"typed":"last"}`, cause: "as asked"},
}

// Every failed attempt leaves one line in the log, and reaches the error hook.
func TestFailuresAreSeen(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	const twoFarApart = withSteps + ", retry: {max_attempts: 2, backoff: [1h]}"
	runCases(t, []testCase{
		{name: "each failure has one log line", queue: twoFarApart, run: loggedFailures, pool: true},
		{name: "each failure reaches the hook", queue: twoFarApart, run: hookedFailures, pool: true},
		{name: "a lost lease has one log line", capsule: ", lease: 1s", run: loggedLoss},
		{name: "unknown kinds are summarized", queue: ", history: 1h, unknown_kind_grace: 15m", run: summarizedKinds, pool: true},
	})
}

func (s *scene) putNamed(name, payload string, timeout time.Duration) uint64 {
	s.Helper()
	m := client.Message{Data: []byte(payload), Key: "tenant-" + name + "-", Kind: "kind-" + name, ID: "id-" + name, Timeout: timeout}
	published, err := s.app.Publish(s.Context(), s.queue, m)
	if err != nil {
		s.Fatal(err)
	}
	return published.Seq
}

// failInEachWay has a worker fail one attempt in each way, and stops it. A snooze and a success are among the jobs.
func (s *scene) failInEachWay(w *worker) map[string]uint64 {
	s.Helper()
	s.result(s.T, s.queue, quick) // the time limits are too short for a program's start
	seqs := map[string]uint64{}
	for name, f := range failures {
		if s.name != "ruby" || !strings.HasPrefix(name, "typed") { // Ruby has no typed jobs
			seqs[name] = s.putNamed(name, f.payload, f.timeout)
		}
	}
	s.ended(s.T, s.queue, s.putNamed("fine", `{"fail":"snooze","after_ms":1}`, 0))
	for name, seq := range seqs {
		if name == "stuck" { // the agent holds it until its lease ends
			await(s.T, "the stuck job is reported", func() bool {
				return len(w.linesAbout(name)) > 0 || slices.ContainsFunc(w.all("failed"), func(e event) bool { return e.Seq == seq })
			})
			continue
		}
		s.jobWhen(seq, "the attempt of "+name+" fails", func(job *api.Job) bool { return job.State == api.JobRetrying && job.Attempt == 1 })
	}
	w.stop()
	return seqs
}

// noFailure matches the lines about a snooze or an abandoned handler.
var noFailure = regexp.MustCompile(`snoozed|abandoned|is stuck`)

// linesAbout returns the lines of the log that report a failure, and name the tenant of a job.
func (w *worker) linesAbout(name string) (lines []string) {
	for line := range strings.Lines(w.errs.String()) {
		if strings.Contains(line, "tenant-"+name+"-") && !noFailure.MatchString(line) {
			lines = append(lines, line)
		}
	}
	return lines
}

func (s *scene) expectOneLine(w *worker, name string, seq uint64, cause string) {
	s.Helper()
	lines := w.linesAbout(name)
	if len(lines) != 1 {
		s.Errorf("%s has %d lines, want one: %.300q", name, len(lines), lines)
		return
	}
	for _, part := range []string{s.queue, "kind-" + name, "id-" + name, fmt.Sprint(seq), cause} {
		if !regexp.MustCompile(`\b` + regexp.QuoteMeta(part) + `\b`).MatchString(lines[0]) {
			s.Errorf("the line of %s lacks %q: %.300s", name, part, lines[0])
		}
	}
}

func loggedFailures(s *scene) {
	w := s.worker(len(failures))
	for name, seq := range s.failInEachWay(w) {
		s.expectOneLine(w, name, seq, failures[name].cause)
	}
	if lines := w.linesAbout("fine"); len(lines) > 0 {
		s.Errorf("a job that was only snoozed has the lines %q", lines)
	}
}

func hookedFailures(s *scene) {
	s.command = append([]string{"env", hookVariable + "=1"}, s.command...)
	w := s.worker(len(failures))
	seqs := s.failInEachWay(w)
	reports := w.all("failed")
	for name, seq := range seqs {
		own := slices.DeleteFunc(slices.Clone(reports), func(e event) bool { return e.Seq != seq })
		if len(own) != 1 || own[0].Key != "tenant-"+name+"-" || !strings.Contains(own[0].Error, failures[name].cause) {
			s.Errorf("the hook got %.300v for %s; want one report with its tenant and %q", own, name, failures[name].cause)
		}
	}
	if len(reports) != len(seqs) {
		s.Errorf("the hook got %d reports of %d failures", len(reports), len(seqs))
	}
}

func loggedLoss(s *scene) {
	w := s.worker(1)
	seq := s.putNamed("lost", slow, 0)
	w.await(1, "start")
	w.signal(syscall.SIGSTOP)
	if got, err := s.app.Pull(s.Context(), client.PullRequest{Capsule: s.queue, Wait: patience, Lease: time.Hour}); err != nil || len(got.Deliveries) != 1 {
		s.Fatalf("nobody else gets the job: %+v, %v", got, err)
	}
	w.signal(syscall.SIGCONT)
	w.await(1, "end")
	w.stop()
	s.expectOneLine(w, "lost", seq, "expired")
}

// The first job of each unknown kind is logged at once. A line with the count of the others may follow a minute later, or at the stop.
func summarizedKinds(s *scene) {
	began := time.Now()
	first := map[string]uint64{"gone": s.putNamed("gone", quick, 0), "new": s.putNamed("new", quick, 0)}
	w := s.workerOfKinds("mail")
	for name, seq := range first {
		await(s.T, "the kind "+name+" is logged", func() bool { return len(w.linesAbout(name)) > 0 })
		s.expectOneLine(w, name, seq, "no handler for the kind")
	}
	for range 20 {
		published, err := s.app.Publish(s.Context(), s.queue, client.Message{Kind: "kind-gone"})
		if err != nil {
			s.Fatal(err)
		}
		s.jobWhen(published.Seq, "the job is put off", func(job *api.Job) bool { return job.SnoozeReason != "" })
	}
	w.stop()
	lines := 0
	for line := range strings.Lines(w.errs.String()) {
		if strings.Contains(line, "kind-gone") && strings.Contains(line, s.queue) {
			lines++
		}
	}
	if most := 2 + int(time.Since(began)/time.Minute); lines > most {
		s.Errorf("21 jobs of an unknown kind have %d lines, want at most %d", lines, most)
	}
}
