package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

type essay struct {
	Text string    `json:"text"`
	Due  time.Time `json:"due"`
}

func (e *essay) Validate() error {
	if e.Text == "" {
		return errors.New("text is empty")
	}
	return nil
}

var (
	trimJob = client.DefineJob[*essay, essay]("default", "trim")
	pingJob = client.DefineJob[struct{}, *essay]("default", "ping")

	trimHandler = trimJob.Handle(func(_ context.Context, _ *client.Message, e *essay) (essay, error) {
		return essay{Text: strings.TrimSpace(e.Text)}, nil
	})
)

func fakeForDefinitions(t *testing.T) *clienttest.Agent {
	agent := clienttest.New(t)
	agent.MaxAttempts = 1
	t.Setenv("FAIRLEAD_SOCKET", agent.Socket)
	return agent
}

func TestDefinitionsShareAWorker(t *testing.T) {
	fakeForDefinitions(t)
	ctx := t.Context()
	if _, err := trimJob.Publish(ctx, &essay{}, client.Message{ID: "trim"}); !errors.Is(err, client.ErrInvalidPayload) {
		t.Errorf("publishing an invalid payload: %v", err)
	}
	if _, err := pingJob.Publish(ctx, struct{}{}, client.Message{Kind: "other"}); err == nil {
		t.Error("another kind was accepted")
	}
	_, trimErr := trimJob.Publish(ctx, &essay{Text: " a "}, client.Message{ID: "trim"})
	_, pingErr := pingJob.Publish(ctx, struct{}{}, client.Message{ID: "ping"})
	mux := client.Mux{
		trimJob.Kind(): trimHandler,
		pingJob.Kind(): pingJob.Handle(func(context.Context, *client.Message, struct{}) (*essay, error) { return nil, nil }),
	}
	if err := errors.Join(trimErr, pingErr, client.Work(ctx, "default", 1, mux.Run, client.UntilEmpty())); err != nil {
		t.Fatal(err)
	}
	if got, err := trimJob.Result(ctx, client.JobRef{ID: "trim"}); err != nil || got.Text != "a" {
		t.Errorf("trim: %v, %v", got, err)
	}
	if got, err := pingJob.Result(ctx, client.JobRef{ID: "ping"}); err != nil || got != nil {
		t.Errorf("ping: %v, %v", got, err)
	}
	if _, err := pingJob.Result(ctx, client.JobRef{ID: "trim"}); !errors.Is(err, client.ErrInvalidOutput) {
		t.Errorf("the result of another kind: %v", err)
	}
}

func TestDefinitionsSayWhyAJobHasNoResult(t *testing.T) {
	agent := fakeForDefinitions(t)
	outputs := func(v any) client.Handler {
		return func(_ context.Context, m *client.Message) error { return m.SetOutput(v) }
	}
	for i, c := range []struct {
		kind, data string
		handler    client.Handler
		result     api.Result
		says       string
	}{
		{"trim", `{"text":17}`, trimHandler, api.Reject, ".text of type string"},
		{"trim", `{"text":"a","due":"soon"}`, trimHandler, api.Reject, "due: "},
		{"trim", `{}`, trimHandler, api.Reject, "payload is not valid: text is empty"},
		{"trim", `null`, trimHandler, api.Reject, "got null"},
		{"trim", `{`, trimHandler, api.Reject, "JSON"},
		{"trim", `{"text":" "}`, trimHandler, api.Nack, "output is not valid: text is empty"},
		{"other", `{"text":"a"}`, trimHandler, api.Nack, `no handler for the kind "other"`},
		{"trim", ``, outputs(essay{}), api.Ack, "text is empty"},
		{"trim", ``, outputs(func() {}), api.Ack, "dropped"},
		{"trim", ``, func(context.Context, *client.Message) error { return nil }, api.Ack, "history"},
	} {
		published, err := client.Publish(t.Context(), "default", client.Message{Kind: c.kind, Data: []byte(c.data)})
		if err := errors.Join(err, client.Work(t.Context(), "default", 1, c.handler, client.UntilEmpty())); err != nil {
			t.Fatal(err)
		}
		want := client.ErrJobFailed
		if c.result == api.Ack {
			want = client.ErrInvalidOutput
		}
		_, err = trimJob.Result(t.Context(), client.JobRef{Seq: published.Seq})
		if got := agent.Settled()[i].Result; got != c.result || !errors.Is(err, want) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("got %s and %v, want %s and %q", got, err, c.result, c.says)
		}
	}
}

func TestDefinitionsRefuseWrongTypesAtCompileTime(t *testing.T) {
	const file = "testdata/mistyped/mistyped.go"
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := testbinary.DependOnModule(); err != nil {
		t.Fatal(err)
	}
	out, _ := exec.CommandContext(t.Context(), "go", "build", file).CombinedOutput()
	for i, line := range strings.Split(string(source), "\n") {
		if refused := strings.Contains(string(out), fmt.Sprintf("mistyped.go:%d:", i+1)); refused != strings.Contains(line, "// wrong") {
			t.Errorf("line %d: refused is %t\n%s", i+1, refused, out)
		}
	}
}

func TestOnlyAPublishRefusesAValueThatWouldBeLost(t *testing.T) {
	type order struct {
		Lines  []map[string]any `json:"lines"`
		ID     int64
		Hidden any `json:"-"`
		cache  any
	}
	const odd = 1<<53 + 1
	agent := fakeForDefinitions(t)
	job := client.DefineJob[order, order]("default", "order")
	with := func(value any) order { return order{[]map[string]any{{"item": value}}, odd, odd, odd} }
	for _, value := range []any{odd, []uint64{odd}, "\xff", "\xc3a"} {
		if _, err := job.Publish(t.Context(), with(value), client.Message{}); !errors.Is(err, client.ErrInvalidPayload) || !strings.Contains(err.Error(), "lines.0.item") {
			t.Errorf("publishing %#v: %v", value, err)
		}
	}
	for _, value := range []any{nil, 17, 1 << 60, 0.1, "\uFFFD", "café"[:4], []byte{0xff}, time.Now(), essay{}} {
		if _, err := job.Publish(t.Context(), with(value), client.Message{}); err != nil {
			t.Errorf("publishing %#v: %v", value, err)
		}
	}
	var logged strings.Builder
	handler := job.Handle(func(context.Context, *client.Message, order) (order, error) { return with(odd), nil })
	if err := client.Work(t.Context(), "default", 1, handler, client.Limit(1), client.Logger(slog.New(slog.NewTextHandler(&logged, nil)))); err != nil {
		t.Fatal(err)
	}
	if got := agent.Settled()[0]; got.Result != api.Ack || !strings.Contains(string(got.Output), `"item":9007199254740993`) || !strings.Contains(logged.String(), "lines.0.item") {
		t.Errorf("returning a large number gave %+v, and logged %q", got, logged.String())
	}
}

func TestASignalOfTheWrongTypeRejectsItsJob(t *testing.T) {
	agent := fakeForDefinitions(t)
	_, publishErr := client.Publish(t.Context(), "default", client.Message{ID: "d17"})
	_, signalErr := client.Signal(t.Context(), "default", client.JobRef{ID: "d17"}, "draft", map[string]string{"due": "soon"})
	err := client.Work(t.Context(), "default", 1, func(ctx context.Context, m *client.Message) error {
		_, _, err := client.WaitFor[essay](ctx, m, "draft", time.Hour)
		return err
	}, client.Limit(1))
	if err := errors.Join(publishErr, signalErr, err); err != nil {
		t.Fatal(err)
	}
	if got := agent.Settled()[0]; got.Result != api.Reject || got.Cause != api.CauseInvalidPayload || !strings.Contains(got.Reason, `"draft"`) || !strings.Contains(got.Reason, "due: ") {
		t.Errorf("want a rejection that names the signal and the field: %+v", got)
	}
}

func TestAFakeGetsThePublishesOfItsTest(t *testing.T) {
	publish := func() error {
		_, err := pingJob.Publish(t.Context(), struct{}{}, client.Message{})
		return err
	}
	t.Setenv("FAIRLEAD_SOCKET", t.TempDir()+"/real.sock")
	t.Run("with fakes", func(t *testing.T) {
		first := clienttest.New(t)
		if err := publish(); err != nil {
			t.Errorf("with one fake: %v", err)
		}
		clienttest.New(t)
		if err := publish(); err == nil || !strings.Contains(err.Error(), "WithClient") {
			t.Errorf("with two fakes: %v", err)
		}
		t.Setenv("FAIRLEAD_SOCKET", first.Socket)
		clienttest.New(t)
		if _, err := client.Job(t.Context(), "default", client.JobRef{Seq: 1}); err != nil {
			t.Errorf("after choosing the first fake: %v", err)
		}
	})
	if err := publish(); !errors.Is(err, client.ErrNoAgent) || !strings.Contains(err.Error(), "real.sock") {
		t.Errorf("after the fakes have stopped: %v", err)
	}
}

func TestAStepThatLosesItsValueRejectsTheJob(t *testing.T) {
	for says, value := range map[string]any{"id: the number arrives rounded": int64(1<<53 + 1), "id: the string is not valid UTF-8": "a\xffb"} {
		agent := clienttest.New(t)
		agent.MaxAttempts = 3
		agent.Put(0, "acme", "x")
		c := client.New(agent.Socket)
		defer c.Close()
		var runs, returns int
		err := c.Work(t.Context(), "default", 1, func(ctx context.Context, m *client.Message) error {
			if _, err := client.Step(ctx, m, "s", func(context.Context) (map[string]any, error) {
				runs++
				return map[string]any{"id": value}, nil
			}); err == nil {
				returns++
			}
			return nil
		}, client.UntilEmpty())
		job, lookupErr := c.Job(t.Context(), "default", client.JobRef{Seq: 1})
		if err := errors.Join(err, lookupErr); err != nil {
			t.Fatal(err)
		}
		if job.Reason != "rejected" || runs != 1 || returns != 0 || len(job.Steps) > 0 || !strings.Contains(job.Attempts[0].Error, says) {
			t.Errorf("%s: the step ran %d times and returned %d values: %+v", says, runs, returns, job)
		}
	}
}

func TestADefinitionValidatesABatchAndASchedule(t *testing.T) {
	agent := fakeForDefinitions(t)
	ctx, daily := t.Context(), client.When{Cron: "@daily"}
	good := client.BatchJob[*essay]{Payload: &essay{Text: "a"}, Options: client.Message{Key: "acme"}}
	for says, bad := range map[string]client.BatchJob[*essay]{
		"text is empty":   {Payload: &essay{}},
		"sets Data, Kind": {Payload: good.Payload, Options: client.Message{Kind: "other"}},
		"not valid UTF-8": {Payload: good.Payload, Options: client.Message{Key: "a\xffb"}},
	} {
		if _, err := trimJob.PublishBatch(ctx, []client.BatchJob[*essay]{good, bad}); err == nil || !strings.HasPrefix(err.Error(), "jobs[1]: ") || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, want %q", err, says)
		}
	}
	if _, err := trimJob.Schedule(ctx, "daily", daily, &essay{}, client.Message{}); !errors.Is(err, client.ErrInvalidPayload) {
		t.Errorf("scheduling an invalid payload: %v", err)
	}
	if waiting, _ := agent.Waiting(); waiting > 0 || len(agent.Schedules()) > 0 {
		t.Errorf("%d jobs and %d schedules were stored", waiting, len(agent.Schedules()))
	}
	results, err := trimJob.PublishBatch(ctx, []client.BatchJob[*essay]{{Payload: good.Payload, Options: client.Message{Priority: "none"}}, good})
	if err != nil || len(results) != 2 || results[0].Error == nil || results[1].Seq != 1 {
		t.Errorf("a batch with one refused job: %+v, %v", results, err)
	}
	if got, err := trimJob.Schedule(ctx, "daily", daily, good.Payload, good.Options); err != nil || got.Kind != "trim" || got.Key != "acme" {
		t.Errorf("a schedule: %+v, %v", got, err)
	}
}

func TestADefinitionWithoutAPayloadRunsAnEmptyOne(t *testing.T) {
	empty := &client.Message{Kind: "ping"}
	if err := pingJob.Handle(func(context.Context, *client.Message, struct{}) (*essay, error) { return nil, nil })(t.Context(), empty); err != nil {
		t.Errorf("a job without a payload: %v", err)
	}
	if err := trimHandler(t.Context(), &client.Message{Kind: "trim"}); !errors.Is(err, client.ErrInvalidPayload) {
		t.Errorf("a job that needs a payload: %v", err)
	}
}

type cents struct{ n int }

func TestAStepWarnsOnceOfAValueThatOnlyChanges(t *testing.T) {
	const text = "Grüße aus Köln"
	for _, row := range []struct {
		value any
		says  string
	}{
		{text[:3] + "...", "cut the string between characters"},
		{[]string{"..." + text[3:] + "\n" + "€"[:2] + "\n"}, "cut the string between characters"},
		{cents{4200}, "type=client_test.cents"},
		{struct{ Price *cents }{&cents{4200}}, "export the fields"},
		{struct{ Price cents }{}, ""},
		{struct{}{}, ""},
		{time.Now(), ""},
	} {
		agent := agentWithJob(t)
		agent.Put(0, "acme", "x")
		c, ctx := connect(t, agent)
		var log strings.Builder
		err := c.Work(ctx, "default", 1, func(ctx context.Context, m *client.Message) error {
			_, err := client.Step(ctx, m, "s", func(context.Context) (any, error) { return row.value, nil })
			return err
		}, client.Limit(2), client.Logger(slog.New(slog.NewTextHandler(&log, nil))))
		if err != nil || len(settled(agent, api.Ack)) != 2 || strings.Count(log.String(), "\n") != min(len(row.says), 1) || !strings.Contains(log.String(), row.says) {
			t.Errorf("%#v: the worker returned %v, and logged %q", row.value, err, &log)
		}
	}
}
