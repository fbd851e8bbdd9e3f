//go:build long

package behaviour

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
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const subscribedQueues = `
queues:
  - {name: mail, fair_share: true, dedup_window: 1h, subscribe: [orders.created]}
  - {name: audit, priority_levels: 3, fair_share: true, subscribe: ["orders.>", "*"]}
capsules:
  - {name: mail, queues: [mail], concurrency: 10000}
  - {name: audit, queues: [audit], concurrency: 10000}
`

func TestAnEventBecomesAJobOfEachSubscriber(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: subscribedQueues})
		const trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
		a.Emit("orders.created", "first", api.HeaderKey, "a.b%20c", api.HeaderID, "order-17", api.HeaderWeight, "2", api.HeaderCost, "7",
			api.HeaderLock, "doc%2017", api.HeaderLockLimit, "3", "Content-Type", "text/plain", "Traceparent", trace, api.HeaderPrefix+"Region", "eu")
		for queue, level := range map[string]int{"mail": 0, "audit": 1} {
			harness.Eventually(t, "the tenant has the event's weight", harness.Timeout, func() bool {
				keys := a.Queue(queue).Keys
				return len(keys) == 1 && keys[0].Weight == 2
			})
			d := a.WantJobs(queue, "first")[0]
			harness.Equal(t, queue, fmt.Sprintln(d.Kind, d.Key, d.ID, d.Priority, d.Cost, d.Lock, d.LockLimit, d.ContentType, d.Headers["region"], d.Headers["traceparent"]),
				fmt.Sprintln("orders.created", "a.b c", "order-17", level, 7, "doc 17", 3, "text/plain", "eu", trace))
		}

		var audited []string
		for i := range 100 { // the order holds across patterns
			topic := []string{"orders.paid", "login", "orders.b.c.d.e.f.g.h"}[i%3]
			audited = append(audited, fmt.Sprint(topic, i))
			a.Emit(topic, audited[i])
			a.Emit("users.created", "nobody subscribes")
		}
		a.MustRun("emit", "orders.created", "last")
		a.WantJobs("audit", append(audited, "last")...)
		a.WantJobs("mail", "last")
		harness.Equal(t, "status", strings.Contains(a.MustRun("status"), "mail: orders.created; no lag"), true)
	})
}

func TestBadEventsAreRefused(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: `queues:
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
			if _, refused := a.TryEmit(c.topic, c.payload, c.headers...); refused == nil || refused.Code.HTTPStatus() != c.status || !strings.Contains(refused.Message, c.words) {
				t.Errorf("%.20s %q: %v, want %d and %q", c.topic, c.headers, refused, c.status, c.words)
			}
		}
		harness.Equal(t, "stored events", server.StoredIn("FL_EVENTS"), 0)
	})
}

// The queue remembers ids for an hour, and must not drop the event that uses one again after two minutes.
func TestTheIDOfAnEventHoldsForTwoMinutes(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: subscribedQueues})
		id := []string{api.HeaderID, "17"}
		answers := make([]api.Emitted, 8)
		var all sync.WaitGroup
		for i := range answers {
			all.Go(func() { answers[i] = a.Emit("orders.created", "first", id...) })
		}
		all.Wait()
		first := answers[0].Seq
		harness.Equal(t, "duplicates", len(slices.DeleteFunc(answers, func(e api.Emitted) bool { return e != api.Emitted{Seq: first, Duplicate: true} })), 7)
		harness.Equal(t, "another topic", a.Emit("orders.paid", "paid", id...).Duplicate, false)
		harness.Equal(t, "a job with the id", a.Publish("mail", "published", id...).Duplicate, false)
		time.Sleep(119 * time.Second)
		harness.Equal(t, "within the window", a.Emit("orders.created", "never", id...), api.Emitted{Seq: first, Duplicate: true})
		time.Sleep(2 * time.Second)
		harness.Equal(t, "after the window", a.Emit("orders.created", "again", id...).Duplicate, false)
		a.WantJobs("audit", "first", "paid", "again")
		harness.Eventually(t, "mail has its copies too", 5*time.Second, func() bool { return a.Queue("mail").Waiting >= 3 })
		harness.Equal(t, "jobs in mail", a.Queue("mail").Waiting, 3)
		harness.Equal(t, "another tenant", a.Emit("orders.created", "theirs", append(id, api.HeaderKey, "other")...).Duplicate, false)
	})
}

func TestAnEventWithoutSubscribersIsStored(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: "queues: [{name: mail}]\n"})
		a.Emit("orders.created", "unrouted", api.HeaderKey, "acme")
		harness.Equal(t, "subjects", fmt.Sprint(server.Subjects("FL_EVENTS")), "[fl.e.acme.orders.created]")

		var erased api.Erased
		a.AdminCall(http.MethodPost, "/v1/queues/mail/keys/acme/erase", "", &erased)
		harness.Equal(t, "hours until the tenant is gone", int(time.Until(erased.GoneBy).Hours()), 72)

		a.Reload("queues: [{name: mail}]", "events: {max_age: 5h}\nqueues: [{name: mail, subscribe: [orders.created]}]", "configuration was reloaded")
		a.Emit("orders.created", "next", api.HeaderKey, "acme")
		a.WantJobs("mail", "next")
		a.AdminCall(http.MethodPost, "/v1/queues/mail/keys/acme/erase", "", &erased)
		harness.Equal(t, "hours with another max_age", int(time.Until(erased.GoneBy).Hours()), 5)
	})
}

func TestAFullSubscriberDelaysOnlyItself(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: harness.FullSubscriber})
		all := a.EmitAll("orders.created", "order", 10)
		a.Emit("orders.paid", "paid")
		a.WantJobs("audit", append(all, "paid")...)
		time.Sleep(90 * time.Second)
		a.AwaitSubscription("mail", "seven events wait", func(s *api.Subscription) bool { return s.Lag == 7 && s.LagSeconds >= 90 && s.AgedOutAt.IsZero() })
		harness.Equal(t, "the warning", a.HasWarning("queue mail lags behind"), true)
		harness.Equal(t, "the lag of audit", a.Queue("audit").Subscription.Lag, 0)

		// The events that wait survive a change of the patterns.
		a.Reload("[orders.created]", "[orders.created, users.created]", "configuration was reloaded")
		a.Emit("users.created", "user")
		a.WantJobs("mail", append(all, "user")...)
		a.AwaitSubscription("mail", "nothing waits", func(s *api.Subscription) bool { return s.Lag == 0 && s.AgedOutAt.IsZero() })
	})
}

func TestEventsThatAgeOutAreReported(t *testing.T) {
	harness.Slow(t)
	for _, stop := range []bool{false, true} {
		harness.RunVirtually(t, fmt.Sprint("without agents: ", stop), func(t *testing.T) {
			s := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "events: {max_age: 20s}" + harness.FullSubscriber}
			a := harness.StartAgent(t, s)
			all := a.EmitAll("orders.created", "order", 10)
			a.EmitAll("orders.paid", "paid", 5)
			a.AwaitSubscription("mail", "seven events wait", func(s *api.Subscription) bool { return s.Lag == 7 })
			if stop {
				a.Stop()
			}
			time.Sleep(30 * time.Second)
			if stop {
				a = harness.StartAgent(t, s)
			}
			a.AwaitSubscription("mail", "seven events are lost", func(s *api.Subscription) bool { return s.Lag == 0 && s.AgedOut == 7 })
			harness.Equal(t, "the warning", a.HasWarning("queue mail has lost events: 7 aged out"), true)
			harness.Equal(t, "audit has lost nothing", a.Queue("audit").Subscription.AgedOutAt.IsZero(), true)
			a.Emit("orders.created", "later")
			a.WantJobs("mail", append(all[:3], "later")...)
			harness.Equal(t, "lost events", a.Queue("mail").Subscription.AgedOut, 7)
		})
	}
}

func TestEventsThatTheSizeLimitDropsAreReported(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "events: {max_bytes: 1MiB}" + harness.FullSubscriber})
		time.Sleep(5 * time.Second)
		for range 30 { // all between two measurements
			a.Emit("orders.created", strings.Repeat("x", 100<<10))
		}
		harness.Eventually(t, "the warning", harness.Timeout, func() bool { return a.HasWarning("queue mail may have lost events") })
	})
}

// Somebody updates the stream without its source.
func TestASubscriptionThatWasRemovedUnderneathContinues(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: subscribedQueues})
		a.WantJobs("audit", a.EmitAll("orders.paid", "before", 3)...)
		var stream map[string]any
		o := server.Operator()
		if err := json.Unmarshal(o.Request("$JS.API.STREAM.INFO.FL_Q_audit", nil)["config"], &stream); err != nil {
			t.Fatal(err)
		}
		delete(stream, "sources")
		body, _ := json.Marshal(stream)
		o.Request("$JS.API.STREAM.UPDATE.FL_Q_audit", body)
		a.WantJobs("audit", a.EmitAll("orders.paid", "meanwhile", 3)...)
	})
}

func TestAStreamOfTheSameNameIsLeftAlone(t *testing.T) {
	harness.Parallel(t)
	server := harness.StartNATS(t)
	server.CreateStream("FL_EVENTS", "theirs.>")
	if _, stderr, code := harness.Command(t, nil, "setup", "--config", harness.WriteConfig(t, harness.Settings{NATS: server.URL, YAML: subscribedQueues})); code == 0 || !strings.Contains(stderr, "Fairlead did not create it") {
		t.Errorf("setup: exit code %d, %s", code, stderr)
	}
}
