package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// replay calls handler in virtual time, for a job whose steps have all been read. It returns how long the handler has taken.
func replay(t *testing.T, steps []api.Step, handler Handler) (took time.Duration) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		run := &stepRun{agent: stepAgent{client: &Client{}}, readAt: began, stored: map[stepName]json.RawMessage{}}
		for _, step := range steps {
			run.stored[stepName{name: step.Name, signal: step.Signal}] = step.Value
		}
		run.turns.learn(steps)
		if err := callHandler(t.Context(), &Message{steps: run}, handler); err != nil {
			t.Error(err)
		}
		took = time.Since(began)
	})
	return took
}

func second(n int) time.Time { return time.Unix(int64(n), 0) }

func storedAt(name string, at int, value any) api.Step {
	text, _ := json.Marshal(value)
	return api.Step{Name: name, At: second(at), Value: text}
}

func storedStep(ctx context.Context, m *Message, name string) error {
	_, err := Step(ctx, m, name, func(context.Context) (any, error) { return nil, errors.New("it has run again") })
	return err
}

func TestAReplayWithoutARaceWaitsForNothing(t *testing.T) {
	steps := []api.Step{
		storedAt("dropped", 1, 1), storedAt("began", 2, second(2)), storedAt("nap", 3, second(10)), storedAt("b", 11, 1), storedAt("c", 12, 1),
		storedAt("rest", 13, second(20)), {Name: "early", At: second(21), Value: []byte("true"), Signal: true}, storedAt("d", 22, 1),
	}
	took := replay(t, steps, func(ctx context.Context, m *Message) error {
		err := errors.Join(storedStep(ctx, m, "began"), Sleep(ctx, m, "nap", 0))
		var c, b error
		var branches sync.WaitGroup
		branches.Go(func() { c = storedStep(ctx, m, "c") })
		branches.Go(func() { b = storedStep(ctx, m, "b") })
		branches.Wait()
		err = errors.Join(err, b, c, Sleep(ctx, m, "rest", 0), storedStep(ctx, m, "d"))
		_, _, waited := WaitFor[bool](ctx, m, "early", 0)
		return errors.Join(err, waited)
	})
	expect.Equal(t, "the time of the replay", took, 0)
}

func TestARaceOfAStepAndASleepKeepsItsWinner(t *testing.T) {
	for winner, paidAt := range map[string]int{"pay": 5, "deadline": 15} {
		for _, late := range []string{"pay", "deadline"} {
			ended := []string{}
			replay(t, []api.Step{storedAt("deadline", 1, second(10)), storedAt("pay", paidAt, 1)}, func(ctx context.Context, m *Message) error {
				results := make(chan string)
				for name, call := range map[string]func() error{
					"pay": func() error { return storedStep(ctx, m, "pay") }, "deadline": func() error { return Sleep(ctx, m, "deadline", 0) },
				} {
					go func() {
						if name == late {
							time.Sleep(branchGrace / 2)
						}
						results <- fmt.Sprint(name, " ", call())
					}()
				}
				ended = append(ended, <-results, <-results)
				return nil
			})
			expect.Equal(t, "the first result, if "+late+" begins late", ended[0], winner+" <nil>")
		}
	}
}

func TestBranchesThatAlternateOftenWaitLittle(t *testing.T) {
	const rounds = 400
	var steps []api.Step
	for i := range rounds {
		steps = append(steps, storedAt(fmt.Sprint("beat-", i), 10*i+1, second(10*i+8)), storedAt(fmt.Sprint("work-", i), 10*i+5, 1))
	}
	took := replay(t, steps, func(ctx context.Context, m *Message) error {
		var slept, worked error
		var branches sync.WaitGroup
		branches.Go(func() {
			for i := range rounds {
				slept = errors.Join(slept, Sleep(ctx, m, fmt.Sprint("beat-", i), 0))
			}
		})
		branches.Go(func() {
			for i := range rounds {
				worked = errors.Join(worked, storedStep(ctx, m, fmt.Sprint("work-", i)))
			}
		})
		branches.Wait()
		return errors.Join(slept, worked)
	})
	if took > 2*time.Second {
		t.Errorf("the replay has taken %s", took)
	}
}
