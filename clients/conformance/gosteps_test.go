package conformance

import (
	"context"
	"encoding/json"
	"errors"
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
}

// runSteps is the part of the Go client's conformance program that runs steps.
func runSteps(ctx context.Context, m *client.Message, steps []stepOrder) error {
	if steps == nil {
		return nil
	}
	results := make([]any, len(steps))
	for i, o := range steps {
		var err error
		if o.SleepMS != nil {
			err = client.Sleep(ctx, m, o.Name, time.Duration(*o.SleepMS)*time.Millisecond)
		} else {
			results[i], err = client.Step(ctx, m, o.Name, func(ctx context.Context) (any, error) { return o.run(ctx, m) })
		}
		if err != nil && !o.Swallow {
			return err
		}
		if err == nil && o.Time {
			_, results[i] = results[i].(string)
		}
	}
	return m.SetOutput(results)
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
