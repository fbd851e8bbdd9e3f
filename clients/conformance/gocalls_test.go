package conformance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

// callOrder asks the Go program to call the agent, as outages_test.go describes.
type callOrder struct {
	Call, Gate, Socket string
	Before, Times      int
}

func (o callOrder) makeCalls(ctx context.Context, m *client.Message) error {
	if o.Call == "" {
		return nil
	}
	socket, err := client.ParseSocket(cmp.Or(o.Socket, os.Getenv("FAIRLEAD_SOCKET")))
	if err != nil {
		return err
	}
	c := client.New(socket)
	defer c.Close()
	repeat := func(times int) (err error) {
		for i := 0; i < times && err == nil; i++ {
			err = callAgent(ctx, c, m, o.Call)
		}
		return err
	}
	if err := repeat(o.Before); err != nil {
		return err
	}
	say(event{Event: "ready", Seq: m.Seq})
	for o.Gate != "" {
		if _, err := os.Stat(o.Gate); err == nil {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	say(event{Event: "calling", Seq: m.Seq})
	return repeat(max(o.Times, 1))
}

func callAgent(ctx context.Context, c *client.Client, m *client.Message, call string) (err error) {
	child := client.Message{Data: []byte(`{"quiet":true}`), Kind: call, Delay: time.Hour}
	switch call {
	case "named":
		child.ID = call
		fallthrough
	case "publish":
		_, err = c.Publish(ctx, m.Queue, child)
	case "batch":
		lines := strings.Repeat(`{"data":{"quiet":true},"kind":"batch","delay":"1h"}`+"\n", 2)
		err = c.PublishBatch(ctx, m.Queue, strings.NewReader(lines), func(line client.BatchLine) error {
			if line.Result.Error != nil {
				return line.Result.Error
			}
			return nil
		})
	case "emit":
		_, err = c.Emit(ctx, "followed", client.Message{Data: child.Data})
	case "signal":
		_, err = c.Signal(ctx, m.Queue, client.JobRef{Seq: m.Seq}, "go", true)
	case "job":
		_, err = c.Job(ctx, m.Queue, client.JobRef{Seq: m.Seq})
	case "jobs":
		_, err = c.Jobs(ctx, m.Queue, api.JobQuery{Kind: "ended"})
	case "wait":
		_, err = c.Wait(ctx, m.Queue, client.JobRef{ID: "ended"})
	case "cancel":
		_, err = c.CancelJob(ctx, m.Queue, client.JobRef{ID: "unwanted"})
	case "schedule":
		_, err = c.Schedule(ctx, m.Queue, "leap", client.When{Cron: "0 0 29 2 *"}, client.Message{})
	default:
		err = fmt.Errorf("there is no call %q", call)
	}
	return err
}

// invalidOutput is a value that never passes its validation.
type invalidOutput struct{}

func (invalidOutput) Validate() error { return errors.New("no number") }

// runTyped runs m with a definition that has the given flaw.
func runTyped(ctx context.Context, m *client.Message, flaw string) error {
	if flaw == "payload" {
		return client.DefineJob[int, int](m.Queue, m.Kind).Handle(func(context.Context, *client.Message, int) (int, error) { return 0, nil })(ctx, m)
	}
	definition, failure := client.DefineJob[any, invalidOutput](m.Queue, m.Kind), error(nil)
	if flaw == "last" {
		definition, failure = definition.WithRetry(client.Retry{MaxAttempts: 1}), errors.New("as asked")
	}
	return definition.Handle(func(context.Context, *client.Message, any) (invalidOutput, error) { return invalidOutput{}, failure })(ctx, m)
}

// failureHook prints the failures in the client's log. Only their records have an attempt.
type failureHook struct{ slog.Handler }

func (failureHook) Handle(_ context.Context, r slog.Record) error {
	facts := map[string]slog.Value{}
	r.Attrs(func(a slog.Attr) bool {
		facts[a.Key] = a.Value
		return true
	})
	if _, failed := facts["attempt"]; failed {
		say(event{Event: "failed", Seq: facts["seq"].Uint64(), Key: facts["key"].String(), Error: fmt.Sprint(facts["error"], facts["reason"])})
	}
	return nil
}
