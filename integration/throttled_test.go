package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// awaitHeldBack waits until the status of queue jobs gives this reason.
func (a *agent) awaitHeldBack(because string) {
	a.t.Helper()
	eventually(a.t, "held_back says "+because, patience, func() bool {
		return slices.ContainsFunc(a.queue("jobs").HeldBack, func(h api.HeldBack) bool { return h.Because == because })
	})
}

func TestASnoozedTenantThroughAKillOfTheLeader(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		p, a := twoAgents(t, "retry: {max_attempts: 1}")
		worker := a.app("jobs")
		a.batch("jobs", notes(5, "long", note{Key: "long"})...)
		a.must("snooze", worker.hold(1)[0].Token, "--delay", "1h", "--scope", "key")
		a.batch("jobs", notes(5, "short", note{Key: "short"})...)
		delay := time.Minute
		d, from := worker.hold(1)[0], time.Now()
		equal(t, "the snooze", a.say(d, api.Settlement{Result: api.Snooze, Delay: delay.String(), Scope: api.ScopeKey}), api.StatusOK)

		p.kill(p.leader())
		a.awaitHeldBack(api.HeldBySnooze)
		a.batch("jobs", notes(20, "other", note{Key: "other"})...)
		for range 25 {
			got := worker.pull(1, delay+patience)
			if len(got) == 0 || got[0].Key == "long" || got[0].Key == "short" && time.Since(from) != delay {
				t.Fatalf("%v after the snooze came %q", time.Since(from), data(got))
			}
			equal(t, "the attempt", got[0].Attempt, 1)
			equal(t, "it counts a snooze", got[0].Snoozes == 1, got[0].Seq == d.Seq)
			worker.ack(got...)
		}
		worker.empty()
		equal(t, "dead letters", a.queue("jobs").Dead, 0)
	})
}

func TestWhatWasSpentStaysSpentThroughRestarts(t *testing.T) {
	slow(t)
	for name, c := range map[string]struct {
		queue, because string
		starts         int
		newcomers      bool // the limit is a tenant's
	}{
		"queue":          {"limits: {rate: 1/h}", api.HeldByRate, 1, false},
		"tenant":         {"plans: {default: {rate: 10/h}}", api.HeldByRate, 1, true},
		"corrected cost": {"plans: {default: {cost_rate: 1000/d}}", api.HeldByCostRate, 2, true},
	} {
		runVirtually(t, name, func(t *testing.T) {
			p, a := twoAgents(t, c.queue)
			a.batch("jobs", notes(5, "m", note{Key: "acme"})...)
			for range c.starts {
				d := a.app("jobs").hold(1)[0]
				equal(t, "the ack", a.say(d, api.Settlement{Result: api.Ack, Cost: new(int64(700))}), api.StatusOK)
			}
			for how, end := range map[string]func(*agent){"stop": (*agent).stop, "kill": (*agent).kill} {
				end(p.at(0))
				end(p.at(1))
				p.again(0)
				p.again(1)
				a = p.at(p.leader() + 1)
				a.awaitHeldBack(c.because)
				a.app("jobs").empty()
				if c.newcomers {
					a.publish("jobs", "first", api.HeaderKey, how)
					equal(t, "who starts", a.app("jobs").take(1, 1)[0].Key, how)
				}
			}
		})
	}
}

func TestCostAndTimeoutReachTheAppOnEveryPath(t *testing.T) {
	virtually(t, func(t *testing.T) {
		server := startNATS(t)
		a := startAgent(t, settings{nats: server.url, yaml: "queues: [{name: jobs}, {name: cron, schedules: [{name: s, every: 1s, cost: 1200, timeout: 1h}]}]\n"})
		arrives := func(path, capsule string, result api.Result) {
			t.Helper()
			d := a.app(capsule).hold(1)[0]
			if d.Cost != 1200 || d.MaxAttempts != 5 || time.Until(d.TimeoutAt).Round(10*time.Minute) != time.Hour {
				t.Errorf("%s: %+v", path, d)
			}
			equal(t, path, a.say(d, api.Settlement{Result: result}), api.StatusOK)
		}
		a.must("publish", "jobs", "--cost", "1200", "--timeout", "1h", "x")
		arrives("flags", "jobs", api.Reject)
		a.must("dead", "retry", "jobs", "--all")
		arrives("dead retry", "jobs", api.Ack)
		a.batchText("jobs", []byte(`{"data":"x","cost":1200,"timeout":"1h","delay":"100ms"}`))
		arrives("a delayed batch line", "jobs", api.Ack)
		plain := server.publisher()
		plain("fl.q.jobs.d._", "x", api.HeaderCost, "1200", api.HeaderTimeout, "1h")
		arrives("plain NATS", "jobs", api.Ack)
		arrives("a schedule", "cron", api.Ack)

		plain("fl.q.jobs.d._", "x", api.HeaderCost, "much")
		equal(t, "an unusable cost", a.app("jobs").take(1, 1)[0].Cost, 1)
		for header, value := range map[string]string{api.HeaderCost: "-1", api.HeaderTimeout: "0s"} {
			if _, refused := a.tryPublish("jobs", "x", header, value); refused == nil || refused.Code != api.CodeBadRequest {
				t.Errorf("%s: %s was answered %v", header, value, refused)
			}
		}
		a.awaitLog("unusable cost")
	})
}
