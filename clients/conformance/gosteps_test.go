package conformance

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/client"
)

// stepOrder is an entry in a payload's list of steps; see steps_test.go.
type stepOrder struct {
	Name    string
	SleepMS *int `json:"sleep_ms"`
	MS      int
	Wait    bool
	Fail    bool
	Nested  bool
	Bytes   int
	Time    bool
	Value   json.RawMessage
	Swallow bool

	ThenMS     *int `json:"then_ms"`
	Until      time.Time
	All, Race  [][]stepOrder
	Winner     bool
	PlainMS    int `json:"plain_ms"`
	Progress   string
	Checkpoint bool

	TimeoutMS *int `json:"timeout_ms"`
	To        string
	Cost      *int64
	Used      bool
}

// runSteps is the part of the Go client's conformance program that runs steps.
func runSteps(ctx context.Context, m *client.Message, steps []stepOrder) error {
	if steps == nil {
		return nil
	}
	results, err := runEntries(ctx, m, steps)
	if err != nil {
		return err
	}
	return m.SetOutput(results)
}

func runEntries(ctx context.Context, m *client.Message, steps []stepOrder) ([]any, error) {
	results := make([]any, len(steps))
	for i, o := range steps {
		var err error
		results[i], err = o.obey(ctx, m)
		if err != nil && !o.Swallow {
			return nil, err
		}
		if err == nil && o.Time {
			_, results[i] = results[i].(string)
		}
	}
	return results, nil
}

func (o stepOrder) obey(ctx context.Context, m *client.Message) (any, error) {
	switch {
	case o.ThenMS != nil && m.Snoozes > 0:
		return nil, client.Sleep(ctx, m, o.Name, time.Duration(*o.ThenMS)*time.Millisecond)
	case o.SleepMS != nil:
		return nil, client.Sleep(ctx, m, o.Name, time.Duration(*o.SleepMS)*time.Millisecond)
	case !o.Until.IsZero():
		return nil, client.SleepUntil(ctx, m, o.Name, o.Until)
	case o.TimeoutMS != nil:
		value, _, err := client.WaitFor[any](ctx, m, o.Name, time.Duration(*o.TimeoutMS)*time.Millisecond)
		return value, err
	case o.To != "":
		sent, err := client.Signal(ctx, m.Queue, client.JobRef{ID: o.To, Key: &m.Key}, o.Name, o.Value)
		return err == nil && sent.Duplicate, err
	case o.All != nil || o.Race != nil:
		return o.runBranches(ctx, m)
	case o.PlainMS > 0:
		time.Sleep(time.Duration(o.PlainMS) * time.Millisecond)
		return nil, nil
	case o.Progress != "":
		return nil, m.SetProgress(o.Progress)
	case o.Checkpoint:
		for !client.ShouldGiveWay(ctx, m) {
			time.Sleep(10 * time.Millisecond)
		}
		return nil, client.Snooze(0, nil)
	}
	return o.step(ctx, m)
}

func (o stepOrder) step(ctx context.Context, m *client.Message) (any, error) {
	run := func(ctx context.Context) (any, error) { return o.run(ctx, m) }
	if o.Cost == nil && !o.Used {
		return client.Step(ctx, m, o.Name, run)
	}
	var cost client.StepCost[any]
	if o.Cost != nil {
		cost.Declared = *o.Cost
	}
	if o.Used {
		cost.Used = func(result any) (used int64) {
			text, _ := result.(json.RawMessage)
			_ = json.Unmarshal(text, &used)
			return used
		}
	}
	return client.StepWithCost(ctx, m, o.Name, cost, run)
}

func (o stepOrder) runBranches(ctx context.Context, m *client.Message) (winner any, _ error) {
	branches := slices.Concat(o.All, o.Race)
	first, each := make(chan int, len(branches)), make([]chan error, len(branches))
	for i, branch := range branches {
		each[i] = make(chan error, 1)
		go func() {
			_, err := runEntries(ctx, m, branch)
			first <- i
			each[i] <- err
		}()
	}
	if o.Race != nil {
		i := <-first
		if o.Winner {
			winner = i
		}
		return winner, <-each[i]
	}
	for _, ended := range each {
		if err := <-ended; err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (o stepOrder) run(ctx context.Context, m *client.Message) (any, error) {
	say(event{Event: "step", Seq: m.Seq, ID: o.Name})
	time.Sleep(time.Duration(o.MS) * time.Millisecond)
	for o.Wait && m.Attempt+m.Snoozes == 1 && !client.ShouldGiveWay(ctx, m) {
		time.Sleep(10 * time.Millisecond)
	}
	switch {
	case o.Fail && m.Attempt == 1:
		return nil, errors.New("as asked")
	case o.Nested:
		return client.Step(ctx, m, "inner", func(context.Context) (any, error) { return nil, nil })
	case o.Bytes > 0:
		return strings.Repeat("x", o.Bytes), nil
	case o.Time:
		return time.Now(), nil
	}
	return o.Value, nil
}
