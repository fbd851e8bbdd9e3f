//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// runThrough publishes a marker of the tenant acme with a delay, and acks every job until that has come. It returns the payloads of
// the others, without trailing spaces. A tenant's delayed jobs enter in the order of their times, so none that was due earlier is left.
func runThrough(a *harness.Agent, delay time.Duration) (ran []string) {
	a.T.Helper()
	const marker = "the marker"
	delay += time.Millisecond // in virtual time, an earlier job with the same delay would be due at the same instant
	a.Publish("q", marker, api.HeaderKey, "acme", api.HeaderDelay, harness.Seconds(delay))
	app := a.App("q")
	for came := false; !came; {
		got := app.Pull(100, harness.Timeout)
		if len(got) == 0 {
			a.T.Fatalf("the marker did not come, after %.40q", ran)
		}
		app.Ack(got...)
		for _, text := range harness.Payloads(got) {
			if text == marker {
				came = true
			} else {
				ran = append(ran, strings.TrimRight(text, " "))
			}
		}
	}
	app.Flush()
	app.WantEmpty()
	return ran
}

// publishVersion publishes a job of the tenant acme that replaces the others with the id doc.
func publishVersion(a *harness.Agent, payload string, headers ...string) api.Published {
	a.T.Helper()
	return a.Publish("q", payload, append([]string{api.HeaderKey, "acme", api.HeaderID, "doc", api.HeaderReplace, "true"}, headers...)...)
}

func TestAReplacedDelayedVersionStaysReplacedAfterARestart(t *testing.T) {
	harness.Slow(t)
	for name, due := range map[string]bool{"before its time": false, "while it waits for room": true} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			q := harness.StartTracked(t, "limits: {max_bytes: 64KiB}")
			a := q.Member
			a.Publish("q", harness.Padded("filler", 40_000))
			filler := a.App("q").Hold(1)[0]
			publishVersion(a, harness.Padded("v1", 40_000), api.HeaderDelay, "2s")
			if due {
				q.AwaitDue(1)
			}
			publishVersion(a, "v2")
			harness.Equal(t, "what runs first", harness.Payloads([]api.Delivery{a.RunNext(api.Settlement{Result: api.Ack})})[0], "v2")
			q.Leader.Stop()
			q.StartLeader()
			publishVersion(a, "v3", api.HeaderDelay, "3s")
			harness.Equal(t, "the filler's ack", a.SettleOne(filler, api.Settlement{Result: api.Ack}), api.StatusOK)
			harness.Equal(t, "what runs then", fmt.Sprint(runThrough(a, 3*time.Second)), "[v3]")
		})
	}
}

func TestAnImmediateVersionReplacesAPlainDelayedJob(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartTracked(t, "history: 1h").Member
		a.Publish("q", "old", api.HeaderKey, "acme", api.HeaderID, "doc", api.HeaderDelay, "2s")
		publishVersion(a, "new")
		harness.Equal(t, "what runs", fmt.Sprint(runThrough(a, 2*time.Second)), "[new]")
		harness.Equal(t, "replaced", a.States("state=replaced"), "doc:replaced")
		harness.Equal(t, "done", a.States("id=doc&state=done"), "doc:done")
	})
}

// JetStream rebuilds its window of ids from the messages that are still stored.
func TestDelayedIDsStayTakenThroughARestartOfNATS(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "dedup_window: 10m")
		a := q.Member
		a.Submit("done", api.HeaderDelay, "100ms")
		a.RunNext(api.Settlement{Result: api.Ack})
		a.Submit("running", api.HeaderDelay, "100ms")
		a.App("q").Hold(1)
		a.Submit("waiting", api.HeaderDelay, "100ms")
		a.Submit("delayed", api.HeaderDelay, "1h")
		harness.Eventually(t, "only one is still delayed", harness.Timeout, func() bool { return harness.DelayedList(t, a, "q").Total == 1 })

		q.Server.Signal(harness.SIGTERM)
		q.Server.Wait(harness.Timeout)
		q.Server.Start()
		for _, id := range []string{"done", "running", "waiting", "delayed"} {
			var again api.Published
			harness.Eventually(t, "the publish is answered", harness.Timeout, func() bool {
				var refused *api.Error
				again, refused = a.TryPublish("q", id, api.HeaderKey, "acme", api.HeaderID, id, api.HeaderDelay, "1h")
				return refused == nil
			})
			harness.Equal(t, "a duplicate of the job that is "+id, again.Duplicate, true)
		}
		harness.Equal(t, "delayed jobs", harness.DelayedList(t, a, "q").Total, 1)
	})
}

// A reservation that outlived its publisher would keep the next one waiting until it ends by itself.
func TestAnAnsweredPublishHasEndedItsReservation(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	link := server.Link(t)
	a := harness.StartAgent(t, harness.Settings{NATS: link.URL, YAML: "queues: [{name: q}]\n"})
	a.Submit("first", api.HeaderDedup, "unfinished")
	link.Change(harness.LinkState{Delay: 200 * time.Millisecond}) // what the agent sends after its answer never arrives
	a.Submit("second", api.HeaderDedup, "unfinished")
	link.BreakAll()
	a.Kill()
	if reserved := server.JournalState("FL_Q_q").IDs.Reserved; len(reserved) > 0 {
		t.Errorf("the journal still has %v", reserved)
	}
}
