package conformance

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

type typedDoc struct {
	Text string    `json:"fullText"`
	Due  time.Time `json:"due"`
}

type typedSummary struct {
	Words int `json:"wordCount"`
	Year  int `json:"year"`
}

// scoredSummary is what the workers return. In each language, the score is a value that does not read back as it was.
type scoredSummary struct {
	typedSummary
	Score any `json:"score"`
}

// summarize is the Go worker. If the text is "wait", the job first waits for the signal "draft".
func summarize(ctx context.Context, m *client.Message, doc typedDoc) (summary scoredSummary, err error) {
	if doc.Text == "wait" {
		_, _, err = client.WaitFor[typedDoc](ctx, m, "draft", time.Hour)
	}
	return scoredSummary{typedSummary{len(strings.Fields(doc.Text)), doc.Due.Year()}, int64(1<<53 + 1)}, err
}

// pythonWithPydantic prefers the interpreter of .ci/frameworks, which has a fixed version of pydantic.
func pythonWithPydantic(t *testing.T) string {
	t.Helper()
	if python := os.Getenv("FRAMEWORKS_PYTHON"); python != "" && exec.Command(python, "-c", "import pydantic").Run() == nil {
		return python
	}
	return pythonWith(t, "pydantic.type_adapter")
}

func typedCommand(ctx context.Context, socket, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(environ(socket), "PYTHONPATH=../python", "PYTHONDONTWRITEBYTECODE=1")
	return cmd
}

func TestPydanticModels(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	cmd := typedCommand(t.Context(), t.TempDir()+"/unused.sock", pythonWithPydantic(t), "../python/conformance/test_pydantic.py")
	if out, err := testbinary.Adopt(cmd).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// startTypedWorkers has each language work on a queue of its name, with the given settings. It returns the agent, and
// the programs of the languages other than Go.
func startTypedWorkers(t *testing.T, settings string) (*agent, map[string][2]string) {
	t.Helper()
	if _, err := os.Stat("../node/node_modules/zod"); err != nil {
		unavailable(t, "zod is missing: run npm install in clients/node")
	}
	scripts := map[string][2]string{
		"python": {pythonWithPydantic(t), "../python/conformance/typed_job.py"},
		"node":   {"node", "../node/conformance/typed-job.mjs"},
	}
	a := newAgent(t, "", map[string][2]string{"go": {settings}, "python": {settings}, "node": {settings}})
	var working sync.WaitGroup
	t.Cleanup(working.Wait)
	ctx := t.Context()
	working.Go(func() {
		_ = a.app.Work(ctx, "go", 1, client.DefineJob[typedDoc, scoredSummary]("go", "summarize").Handle(summarize))
	})
	for name, script := range scripts {
		testbinary.Start(t, name, typedCommand(ctx, a.socket, script[0], script[1], "work", name))
	}
	return a, scripts
}

// A newer worker may be able to read the value.
func TestTheGraceCoversAnInvalidPayloadOrSignal(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	a, _ := startTypedWorkers(t, ", history: 1h, steps: true, unknown_kind_grace: 15m"+oneAttempt)
	for queue := range a.queues {
		published, err := a.app.Publish(t.Context(), queue, client.Message{Kind: "summarize", Data: []byte(`{"fullText":17}`)})
		if err != nil {
			t.Fatal(err)
		}
		s := &scene{T: t, agent: a, queue: queue}
		job := s.jobWhen(published.Seq, "the job is settled", func(job *api.Job) bool { return job.State.Ended() || job.SnoozeReason != "" })
		if job.State.Ended() || !strings.Contains(job.SnoozeReason, "fullText") {
			t.Errorf("the worker in %s did not put the job off: %+v", queue, job)
		}
		if queue == "node" { // its waits have no type at run time
			continue
		}
		published, err = a.app.Publish(t.Context(), queue, client.Message{Kind: "summarize", Data: []byte(`{"fullText":"wait","due":"2030-06-01T00:00:00Z"}`)})
		if err != nil {
			t.Fatal(err)
		}
		s.paused(published.Seq, api.PauseSignal)
		if _, err := a.app.Signal(t.Context(), queue, client.JobRef{Seq: published.Seq}, "draft", map[string]int{"fullText": 17}); err != nil {
			t.Fatal(err)
		}
		if job := s.jobWhen(published.Seq, "the signal is read", func(job *api.Job) bool { return strings.Contains(job.SnoozeReason, "fullText") }); job.State.Ended() {
			t.Errorf("the worker in %s did not put off a job with an invalid signal: %+v", queue, job)
		}
	}
}

// Each language publishes to all three. The jobs have one attempt, which the change in each output must not fail.
func TestTypedJobsMixLanguages(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	a, scripts := startTypedWorkers(t, ", history: 1h"+oneAttempt)
	ctx, cancel := context.WithTimeout(t.Context(), 4*patience)
	defer cancel()
	for name, script := range scripts {
		out, err := testbinary.Adopt(typedCommand(ctx, a.socket, script[0], script[1], "ask", "go", "python", "node")).CombinedOutput()
		if err != nil || strings.Count(string(out), "3 2030\n") != 3 {
			t.Errorf("published in %s: %v\n%s", name, err, out)
		}
	}
	for queue := range a.queues {
		job := client.DefineJob[typedDoc, typedSummary](queue, "summarize").WithClient(a.app)
		_, err := job.Publish(ctx, typedDoc{"a ü c", time.Date(2030, 6, 1, 0, 0, 0, 1, time.UTC)}, client.Message{ID: "good"})
		_, rawErr := a.app.Publish(ctx, queue, client.Message{ID: "bad", Kind: job.Kind(), Data: []byte(`{"fullText":17}`)})
		if err := errors.Join(err, rawErr); err != nil {
			t.Fatal(err)
		}
		if got, err := job.Result(ctx, client.JobRef{ID: "good"}); err != nil || got != (typedSummary{3, 2030}) {
			t.Errorf("the worker in %s returned %v, %v", queue, got, err)
		}
		if _, err := job.Result(ctx, client.JobRef{ID: "bad"}); !errors.Is(err, client.ErrJobFailed) || !strings.Contains(err.Error(), "fullText") {
			t.Errorf("the worker in %s ended an invalid job with %v", queue, err)
		}
	}
}
