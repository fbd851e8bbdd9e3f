//go:build long

package behaviour

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

var unknownKind = api.Settlement{Result: api.Nack, Reason: `no handler for the kind "sms"`}

func TestAnUnknownKindUsesNoAttemptUntilItHasBeenDueForTheGrace(t *testing.T) {
	const grace, delay = time.Minute, 2 * time.Minute
	for name, publish := range map[string]func(*harness.TrackedQueue){
		"delayed by an agent": func(q *harness.TrackedQueue) {
			q.Member.Submit("x", api.HeaderKind, "sms", api.HeaderDelay, delay.String())
		},
		"delayed by a NATS publisher": func(q *harness.TrackedQueue) {
			q.Server.Publisher()("fl.q.q.d.acme", "x", api.HeaderKind, "sms", api.HeaderDelay, delay.String())
		},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			q := harness.StartTracked(t, "fair_share: true, unknown_kind_grace: 1m, retry: {max_attempts: 1}")
			a := q.Member
			publish(q)
			time.Sleep(delay)
			for due, runs := time.Now(), 0; time.Since(due) < grace; runs++ {
				if d := a.RunNext(unknownKind); d.Attempt != 1 || d.Snoozes != runs || runs > 30 {
					t.Fatalf("run %d is attempt %d after %d snoozes", runs, d.Attempt, d.Snoozes)
				}
			}
			harness.Equal(t, "the error", a.AwaitDead("q", 1)[0].LastError, unknownKind.Reason)
			harness.Equal(t, "a failing capsule", a.Capsule("q").Failing, false)
		})
	}
}

func TestTheGraceCoversNoOtherFailure(t *testing.T) {
	for grace, s := range map[string]api.Settlement{"0s": unknownKind, "1h": {Result: api.Nack, Reason: "the database is down"}} {
		harness.RunVirtually(t, grace, func(t *testing.T) {
			a := harness.StartTracked(t, "retry: {max_attempts: 1}, unknown_kind_grace: "+grace).Member
			a.Submit("x", api.HeaderKind, "sms")
			a.RunNext(s)
			harness.Equal(t, "the error", a.AwaitDead("q", 1)[0].LastError, s.Reason)
		})
	}
}

func TestPuttingAJobOffCostsNoRateOrBudget(t *testing.T) {
	for _, c := range []struct {
		limit string
		api.Settlement
	}{
		{"limits: {rate: 1/h}", unknownKind},
		{"limits: {rate: 1/h}", api.Settlement{Result: api.Snooze, Delay: "1s", Reason: "NotRegistered: the worker w has no task 'sms'"}},
		{"plans: {default: {rate: 1/h}}", api.Settlement{Result: api.Nack, Cause: api.CauseUnknownKind}},
		{"limits: {cost_rate: 1/h}", api.Settlement{Result: api.Reject, Cause: api.CauseInvalidPayload}},
	} {
		harness.RunVirtually(t, c.limit, func(t *testing.T) {
			a := harness.StartTracked(t, "fair_share: true, unknown_kind_grace: 1m, retry: {max_attempts: 1}, "+c.limit).Member
			for _, id := range []string{"x", "y", "z"} {
				a.Submit(id, api.HeaderKind, "sms")
				harness.Equal(t, "the job that starts", a.RunNext(c.Settlement).ID, id)
			}
			harness.Equal(t, "the attempt of a job that was put off", a.RunNext(api.Settlement{Result: api.Ack}).Attempt, 1)
			time.Sleep(2 * time.Second)
			a.App("q").WantEmpty()
		})
	}
}

func TestUnknownKindsLeaveTheRateToOtherJobs(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := &pod{Agent: harness.StartTracked(t, "unknown_kind_grace: 15m, limits: {rate: 1/s}").Member}
		p.publishKind("sms", 6)
		p.publishKind("mail", 10)
		startWorker(t, p.Agent, 4, client.Mux{"mail": func(context.Context, *client.Message) error {
			p.acks.Add(1)
			return nil
		}}.Run)
		time.Sleep(12 * time.Second)
		harness.Equal(t, "the other jobs that have run", p.acks.Load(), 10)
	})
}

// A signal often comes long after its job became due.
func TestTheGraceForASignalBeginsWithTheSignal(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartTracked(t, "fair_share: true, steps: true, unknown_kind_grace: 1m, retry: {max_attempts: 1}").Member
		a.SettleOne(startWithStep(a, "x"), api.Settlement{Result: api.Snooze, Delay: "10m"})
		time.Sleep(10 * time.Minute)
		wantPost(a, "/v1/queues/q/signals/approval?key=acme&id=x", `"maybe"`, http.StatusCreated)
		for sent, runs := time.Now(), 0; time.Since(sent) < time.Minute; runs++ {
			d := a.App("q").Hold(1)[0]
			if d.Attempt != 1 || runs > 30 {
				t.Fatalf("run %d is attempt %d", runs, d.Attempt)
			}
			if runs%2 == 0 { // clients learn of a signal in either way
				a.Steps(d)
			} else {
				wantPost(a, "/v1/messages/"+d.Token+"/signals/approval/wait?timeout=1h", "", http.StatusOK, "maybe")
			}
			a.SettleOne(d, api.Settlement{Result: api.Reject, Cause: api.CauseInvalidPayload, Reason: "no such answer"})
		}
		harness.Equal(t, "the error", a.AwaitDead("q", 1)[0].LastError, "no such answer")
	})
}
