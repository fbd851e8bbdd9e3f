package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const subscribedQueues = `
queues:
  - {name: mail, fair_share: true, dedup_window: 1h, subscribe: [orders.created]}
  - {name: audit, priority_levels: 3, fair_share: true, subscribe: ["orders.>", "*"]}
capsules:
  - {name: mail, queues: [mail], concurrency: 10000}
  - {name: audit, queues: [audit], concurrency: 10000}
`

func (a *agent) tryEmit(topic, payload string, headers ...string) (e api.Emitted, refused *api.Error) {
	a.t.Helper()
	answer, text, err := a.call(a.http, http.MethodPost, "/v1/events/"+topic, []byte(payload), headers...)
	if err != nil {
		return e, &api.Error{Code: api.CodeInternal, Message: err.Error()}
	}
	if answer.StatusCode != http.StatusCreated {
		return e, a.refusal(answer, text)
	}
	if err := json.Unmarshal(text, &e); err != nil {
		a.t.Errorf("emit %s: %s", topic, text)
	}
	return e, nil
}

func (a *agent) emit(topic, payload string, headers ...string) api.Emitted {
	a.t.Helper()
	e, refused := a.tryEmit(topic, payload, headers...)
	if refused != nil {
		a.t.Errorf("emit %s: %v", topic, refused)
	}
	return e
}

// wantJobs finishes the next jobs of a queue, which must have these payloads in this order. A tenant's jobs run in order, so a job that
// should not exist shows up if it is older than the last one.
func (a *agent) wantJobs(queue string, payloads ...string) (jobs []api.Delivery) {
	a.t.Helper()
	app := a.app(queue)
	eventually(a.t, fmt.Sprint(queue, " has run ", payloads), 2*patience, func() bool {
		got, _ := app.tryPull(len(payloads)-len(jobs), time.Second)
		app.ack(got...)
		app.flush()
		jobs = append(jobs, got...)
		return len(jobs) == len(payloads)
	})
	if !slices.Equal(data(jobs), payloads) {
		a.t.Fatalf("%s ran %q, want %q", queue, data(jobs), payloads)
	}
	return jobs
}

// emitAll emits events with numbered payloads, and returns those.
func (a *agent) emitAll(topic, name string, n int) (payloads []string) {
	a.t.Helper()
	for i := range n {
		payloads = append(payloads, fmt.Sprint(name, i))
		a.emit(topic, payloads[i])
	}
	return payloads
}

func (a *agent) awaitSubscription(queue, what string, ok func(*api.Subscription) bool) {
	a.t.Helper()
	eventually(a.t, what, patience, func() bool {
		var s api.AgentStatus
		a.get("/v1/status", &s)
		return slices.ContainsFunc(s.Subscriptions, func(s api.Subscription) bool { return s.Queue == queue && ok(&s) })
	})
}

func TestAnEventBecomesAJobOfEachSubscriber(t *testing.T) {
	virtually(t, func(t *testing.T) {
		a := startAgent(t, settings{nats: startNATS(t).url, yaml: subscribedQueues})
		const trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
		a.emit("orders.created", "first", api.HeaderKey, "a.b%20c", api.HeaderID, "order-17", api.HeaderWeight, "2", api.HeaderCost, "7",
			api.HeaderLock, "doc%2017", api.HeaderLockLimit, "3", "Content-Type", "text/plain", "Traceparent", trace, api.HeaderPrefix+"Region", "eu")
		for queue, level := range map[string]int{"mail": 0, "audit": 1} {
			eventually(t, "the tenant has the event's weight", patience, func() bool {
				keys := a.queue(queue).Keys
				return len(keys) == 1 && keys[0].Weight == 2
			})
			d := a.wantJobs(queue, "first")[0]
			equal(t, queue, fmt.Sprintln(d.Kind, d.Key, d.ID, d.Priority, d.Cost, d.Lock, d.LockLimit, d.ContentType, d.Headers["region"], d.Headers["traceparent"]),
				fmt.Sprintln("orders.created", "a.b c", "order-17", level, 7, "doc 17", 3, "text/plain", "eu", trace))
		}

		var audited []string
		for i := range 100 { // the order holds across patterns
			topic := []string{"orders.paid", "login", "orders.b.c.d.e.f.g.h"}[i%3]
			audited = append(audited, fmt.Sprint(topic, i))
			a.emit(topic, audited[i])
			a.emit("users.created", "nobody subscribes")
		}
		a.must("emit", "orders.created", "last")
		a.wantJobs("audit", append(audited, "last")...)
		a.wantJobs("mail", "last")
		equal(t, "status", strings.Contains(a.must("status"), "mail: orders.created; no lag"), true)
	})
}

func TestBadEventsAreRefused(t *testing.T) {
	virtually(t, func(t *testing.T) {
		server := startNATS(t)
		a := startAgent(t, settings{nats: server.url, yaml: `queues:
  - {name: ordered, ordered_keys: true, subscribe: [ordered]}
  - {name: small, limits: {max_payload: 10}, subscribe: [small]}
  - {name: tiny, limits: {max_bytes: 4KiB}, subscribe: [tiny]}
`})
		for _, c := range []struct {
			topic, payload, words string
			status                int
			headers               []string
		}{
			{"a.b.c.d.e.f.g.h.i", "", "9 parts", 400, nil},
			{"a..b", "", "is not valid: write words separated by dots", 400, nil},
			{"a%20b", "", "is not valid: write words separated by dots", 400, nil},
			{"a.*", "", "wildcard", 400, nil},
			{"a.%3E", "", "wildcard", 400, nil},
			{strings.Repeat("a", 129), "", "129 bytes", 400, nil},
			{"a", "", "Fairlead-Delay", 400, []string{api.HeaderDelay, "1s"}},
			{"a", "", "Fairlead-Priority", 400, []string{api.HeaderPriority, "0"}},
			{"a", "", "Fairlead-Kind", 400, []string{api.HeaderKind, "b"}},
			{"a", "", "Fairlead-Dedup", 400, []string{api.HeaderDedup, "none"}},
			{"a", "", "needs a lock", 400, []string{api.HeaderLockLimit, "2"}},
			{"ordered", "", "queue ordered has ordered_keys", 400, []string{api.HeaderLock, "doc"}},
			{"small", "eleven byte", "queue small", 413, nil},
			{"tiny", strings.Repeat("x", 4000), "queue tiny", 413, nil},
			{"a", strings.Repeat("x", 1<<20+1), "max_payload", 413, nil},
		} {
			if _, refused := a.tryEmit(c.topic, c.payload, c.headers...); refused == nil || refused.Code.HTTPStatus() != c.status || !strings.Contains(refused.Message, c.words) {
				t.Errorf("%.20s %q: %v, want %d and %q", c.topic, c.headers, refused, c.status, c.words)
			}
		}
		equal(t, "stored events", server.storedIn("FL_EVENTS"), 0)
	})
}

// The queue remembers ids for an hour, and must not drop the event that uses one again after two minutes.
func TestTheIDOfAnEventHoldsForTwoMinutes(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		a := startAgent(t, settings{nats: startNATS(t).url, yaml: subscribedQueues})
		id := []string{api.HeaderID, "17"}
		answers := make([]api.Emitted, 8)
		var all sync.WaitGroup
		for i := range answers {
			all.Go(func() { answers[i] = a.emit("orders.created", "first", id...) })
		}
		all.Wait()
		first := answers[0].Seq
		equal(t, "duplicates", len(slices.DeleteFunc(answers, func(e api.Emitted) bool { return e != api.Emitted{Seq: first, Duplicate: true} })), 7)
		equal(t, "another topic", a.emit("orders.paid", "paid", id...).Duplicate, false)
		equal(t, "a job with the id", a.publish("mail", "published", id...).Duplicate, false)
		time.Sleep(119 * time.Second)
		equal(t, "within the window", a.emit("orders.created", "never", id...), api.Emitted{Seq: first, Duplicate: true})
		time.Sleep(2 * time.Second)
		equal(t, "after the window", a.emit("orders.created", "again", id...).Duplicate, false)
		a.wantJobs("audit", "first", "paid", "again")
		equal(t, "jobs in mail", a.queue("mail").Waiting, 3)
		equal(t, "another tenant", a.emit("orders.created", "theirs", append(id, api.HeaderKey, "other")...).Duplicate, false)
	})
}

func TestAnEventWithoutSubscribersIsStored(t *testing.T) {
	virtually(t, func(t *testing.T) {
		server := startNATS(t)
		a := startAgent(t, settings{nats: server.url, yaml: "queues: [{name: mail}]\n"})
		a.emit("orders.created", "unrouted", api.HeaderKey, "acme")
		equal(t, "subjects", fmt.Sprint(server.subjects("FL_EVENTS")), "[fl.e.acme.orders.created]")

		var erased api.Erased
		a.operate(http.MethodPost, "/v1/queues/mail/keys/acme/erase", "", &erased)
		equal(t, "hours until the tenant is gone", int(time.Until(erased.GoneBy).Hours()), 72)

		a.reload("queues: [{name: mail}]", "events: {max_age: 5h}\nqueues: [{name: mail, subscribe: [orders.created]}]", "configuration was reloaded")
		a.emit("orders.created", "next", api.HeaderKey, "acme")
		a.wantJobs("mail", "next")
		a.operate(http.MethodPost, "/v1/queues/mail/keys/acme/erase", "", &erased)
		equal(t, "hours with another max_age", int(time.Until(erased.GoneBy).Hours()), 5)
	})
}

const fullSubscriber = `
queues:
  - {name: mail, limits: {max_messages: 3}, subscribe: [orders.created]}
  - {name: audit, subscribe: ["orders.>"]}
`

func TestAFullSubscriberDelaysOnlyItself(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		a := startAgent(t, settings{nats: startNATS(t).url, yaml: fullSubscriber})
		all := a.emitAll("orders.created", "order", 10)
		a.emit("orders.paid", "paid")
		a.wantJobs("audit", append(all, "paid")...)
		time.Sleep(90 * time.Second)
		a.awaitSubscription("mail", "seven events wait", func(s *api.Subscription) bool { return s.Lag == 7 && s.LagSeconds >= 90 && s.AgedOutAt.IsZero() })
		equal(t, "the warning", a.warns("queue mail lags behind"), true)
		equal(t, "the lag of audit", a.queue("audit").Subscription.Lag, 0)

		// The events that wait survive a change of the patterns.
		a.reload("[orders.created]", "[orders.created, users.created]", "configuration was reloaded")
		a.emit("users.created", "user")
		a.wantJobs("mail", append(all, "user")...)
		a.awaitSubscription("mail", "nothing waits", func(s *api.Subscription) bool { return s.Lag == 0 && s.AgedOutAt.IsZero() })
	})
}

func TestEventsThatAgeOutAreReported(t *testing.T) {
	slow(t)
	for _, stop := range []bool{false, true} {
		runVirtually(t, fmt.Sprint("without agents: ", stop), func(t *testing.T) {
			s := settings{nats: startNATS(t).url, yaml: "events: {max_age: 20s}" + fullSubscriber}
			a := startAgent(t, s)
			all := a.emitAll("orders.created", "order", 10)
			a.emitAll("orders.paid", "paid", 5)
			a.awaitSubscription("mail", "seven events wait", func(s *api.Subscription) bool { return s.Lag == 7 })
			if stop {
				a.stop()
			}
			time.Sleep(30 * time.Second)
			if stop {
				a = startAgent(t, s)
			}
			a.awaitSubscription("mail", "seven events are lost", func(s *api.Subscription) bool { return s.Lag == 0 && s.AgedOut == 7 })
			equal(t, "the warning", a.warns("queue mail has lost events: 7 aged out"), true)
			equal(t, "audit has lost nothing", a.queue("audit").Subscription.AgedOutAt.IsZero(), true)
			a.emit("orders.created", "later")
			a.wantJobs("mail", append(all[:3], "later")...)
			equal(t, "lost events", a.queue("mail").Subscription.AgedOut, 7)
		})
	}
}

func TestEventsThatTheSizeLimitDropsAreReported(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		a := startAgent(t, settings{nats: startNATS(t).url, yaml: "events: {max_bytes: 1MiB}" + fullSubscriber})
		time.Sleep(5 * time.Second)
		for range 30 { // all between two measurements
			a.emit("orders.created", strings.Repeat("x", 100<<10))
		}
		eventually(t, "the warning", patience, func() bool { return a.warns("queue mail may have lost events") })
	})
}

// An older agent removes the source, because it does not know subscribe.
func TestASubscriptionThatWasRemovedUnderneathContinues(t *testing.T) {
	virtually(t, func(t *testing.T) {
		server := startNATS(t)
		a := startAgent(t, settings{nats: server.url, yaml: subscribedQueues})
		a.wantJobs("audit", a.emitAll("orders.paid", "before", 3)...)
		var stream map[string]any
		o := server.operator()
		if err := json.Unmarshal(o.request("$JS.API.STREAM.INFO.FL_Q_audit", nil)["config"], &stream); err != nil {
			t.Fatal(err)
		}
		delete(stream, "sources")
		body, _ := json.Marshal(stream)
		o.request("$JS.API.STREAM.UPDATE.FL_Q_audit", body)
		a.wantJobs("audit", a.emitAll("orders.paid", "meanwhile", 3)...)
	})
}

func TestAStreamOfTheSameNameIsLeftAlone(t *testing.T) {
	t.Parallel()
	server := startNATS(t)
	server.events("FL_EVENTS", "theirs.>")
	if _, stderr, code := command(t, nil, "setup", "--config", configFor(t, settings{nats: server.url, yaml: subscribedQueues})); code == 0 || !strings.Contains(stderr, "Fairlead did not create it") {
		t.Errorf("setup: exit code %d, %s", code, stderr)
	}
}
