package conformance

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

const remembered = ", history: 1h" + oneAttempt

func TestReports(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{
		{name: "no report fails a job", queue: remembered, run: oddReports, pool: true},
		{name: "a refused output blocks no result", queue: remembered, run: refusedOutput},
		{name: "no output breaks a reader", queue: remembered, run: oddOutputs},
		{name: "wrapped verdicts", queue: remembered, run: wrappedVerdicts, pool: true},
		{name: "an error keeps frames and causes", queue: remembered, run: deepError, pool: true},
		{name: "an id finds and cancels its job", queue: ", history: 1h, app_cancel: true", run: oddIDs},
	})
}

// run runs one of the program's short commands, and returns what it printed.
func (s *scene) run(args ...string) string {
	s.Helper()
	var errs testbinary.Output
	cmd := exec.CommandContext(s.Context(), s.command[0], slices.Concat(s.command[1:], args)...)
	cmd.Env, cmd.Stderr = environ(s.socket), &errs
	out, err := cmd.Output()
	if err != nil {
		s.Fatalf("%.200q: %v\n%.2000s", args, err, errs.String())
	}
	return string(out)
}

func oddReports(s *scene) {
	w := s.worker(1)
	job := s.result(s.T, s.queue, `{"reports":"ordinary"}`)
	var output struct{ At, Big string }
	if err := json.Unmarshal(job.Output, &output); err != nil || !strings.HasPrefix(output.At, "2026-01-02T03:04:05") || output.Big != "12345678901234567890" {
		s.Errorf("ordinary values: %+v", job)
	}
	for _, kind := range []string{"impossible", "huge"} {
		if job := s.result(s.T, s.queue, `{"reports":"`+kind+`"}`); job.State != api.JobDone || !job.OutputDropped {
			s.Errorf("%s values: %+v", kind, job)
		}
	}
	w.stop()
	said := w.errs.String()
	if !strings.Contains(said, "output") || !strings.Contains(said, "progress") || !strings.Contains(said, "cost") || strings.Contains(said, "has refused") {
		s.Error("want a warning about each of output, progress and cost, and none about the agent")
	}
}

// A proxy spoils every output, so the agent refuses each list that has one. The jobs have one attempt.
func refusedOutput(s *scene) {
	socket := s.startProxy(func(r *http.Request) {
		if r.ContentLength > 0 {
			body, _ := io.ReadAll(r.Body) // after an error, the agent refuses the short body
			r.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, []byte(`"output":`), []byte(`"OUTPXT":`))))
		}
	})
	const withOutput = `{"reports":"ordinary"}`
	s.put(quick, withOutput, quick, withOutput, quick, `{"fail":"snooze","after_ms":3600000}`)
	w := s.program.start(s.T, socket, s.queue, 6)
	await(s.T, "five jobs are done, two of them without their output, and one is snoozed", func() bool {
		count := map[string]int{}
		for _, job := range s.jobs(api.JobQuery{}) {
			count[fmt.Sprint(job.State, " ", job.OutputDropped)]++
		}
		return fmt.Sprint(count) == "map[done false:3 done true:2 retrying false:1]"
	})
	w.stop()
	if starts := len(w.all("start")); starts != 6 || !strings.Contains(w.errs.String(), "the agent has refused it") {
		s.Errorf("%d jobs have started; want each once, and a warning: %s", starts, w.errs.String())
	}
}

func oddOutputs(s *scene) {
	outputs := []string{strings.Repeat("[", 1000) + strings.Repeat("]", 1000), strings.Repeat("9", 5000), `"\ud800\u0000"`, "1e999"}
	for i, output := range outputs {
		published, err := s.app.Publish(s.Context(), s.queue, client.Message{ID: fmt.Sprint(i)})
		if err != nil {
			s.Fatal(err)
		}
		s.serve(s.T, s.queue, 1, func(*client.Message) any { return json.RawMessage(output) })
		if job := s.ended(s.T, s.queue, published.Seq); string(job.Output) != output {
			s.Fatalf("the agent did not keep output %d: %.200v", i, job)
		}
	}
	if got := s.run("list", s.queue); got != strings.Repeat("done\n", len(outputs)) {
		s.Errorf("it read %q", got)
	}
}

func oddIDs(s *scene) {
	ids := []string{" padded ", "a+b%2F;&=#?", "é😀\u00a0", "*", "0", strings.Repeat("x", 256)}
	if got := s.run(append([]string{"withdraw", s.queue}, ids...)...); got != strings.Repeat("cancelled\n", len(ids)) {
		s.Errorf("the jobs are %q", got)
	}
}

func wrappedVerdicts(s *scene) {
	s.worker(1)
	if job := s.result(s.T, s.queue, `{"fail":"snooze","after_ms":1,"wrap":true}`); job.State != api.JobDone {
		s.Errorf("a wrapped snooze: %+v", job)
	}
	s.result(s.T, s.queue, `{"fail":"reject","wrap":true}`)
	if letter := s.dead(1)[0]; letter.Reason != "rejected" || !strings.Contains(letter.LastError, "bad") {
		s.Errorf("a wrapped rejection: %+v", letter)
	}
}

func deepError(s *scene) {
	s.worker(1)
	text := s.result(s.T, s.queue, `{"fail":"deep"}`).Attempts[0].Error
	first, _, _ := strings.Cut(text, "\n")
	if !strings.Contains(first, "no invoice") || !strings.Contains(text, "the root cause") || !strings.Contains(text, "invoice_step") {
		s.Errorf("the error lacks its text, its cause or the handler's frame:\n%s", text)
	}
}
