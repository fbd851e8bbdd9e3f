//go:build long

package behaviour

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// Three attempts, 200 and 400 ms apart, and then one dead letter with all that the message had. Tried again twice, one copy
// comes.
func TestAFailingMessageEndsInTheDeadLetters(t *testing.T) {
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{YAML: harness.ThreeAttempts})
	payload := make([]byte, 16<<10)
	random := rand.New(rand.NewPCG(17, 4))
	for i := range payload {
		payload[i] = byte(random.Uint32())
	}
	sent := a.Publish("jobs", string(payload),
		api.HeaderPriority, "0", api.HeaderKey, "ac.me%20%E2%98%83", api.HeaderWeight, "2.5", api.HeaderID, "order-17", "Content-Type", "image/png",
		"traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", api.HeaderPrefix+"X-Shop", "17 ü")
	headers := map[string]string{"traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "x-shop": "17 ü"}
	app := a.App("main")
	var nacked time.Time
	for attempt := 1; attempt <= 3; attempt++ {
		got := app.Pull(1, harness.Timeout)
		if len(got) != 1 || got[0].Attempt != attempt {
			t.Fatalf("attempt %d: %+v", attempt, got)
		}
		if waited, least := time.Since(nacked), []time.Duration{0, 200, 400}[attempt-1]*time.Millisecond; attempt > 1 && (waited < least || waited > harness.TimeLimit(least+time.Second)) {
			t.Errorf("attempt %d came after %v, want %v", attempt, waited, least)
		}
		nacked = time.Now()
		harness.Equal(t, "nack", a.SettleOne(got[0], api.Settlement{Result: api.Nack, Reason: fmt.Sprintf("boom %d", attempt)}), api.StatusOK)
	}
	// The last nack was answered after the move: it is there now, and out of the queue.
	list := a.Dead("jobs")
	if len(list) != 1 {
		t.Fatalf("%d dead letters", len(list))
	}
	check := func(what string, d api.DeadLetter) {
		t.Helper()
		if d.Queue != "jobs" || d.Seq != sent.Seq || d.Priority != 0 || d.Unprioritised || d.Key != "ac.me ☃" || d.Reason != "max_attempts" || d.Attempts != 3 ||
			d.LastError != "boom 3" || d.ID != "order-17" || d.Weight != 2.5 || d.ContentType != "image/png" || !maps.Equal(d.Headers, headers) ||
			d.Size != 16<<10 || d.EnqueuedAt.IsZero() || d.DiedAt.Before(d.EnqueuedAt.Add(600*time.Millisecond)) {
			t.Errorf("%s: %+v", what, d)
		}
	}
	check("listed", list[0])
	d, err := a.AdminClient().DeadLetter(t.Context(), "jobs", sent.Seq)
	if err != nil || !bytes.Equal(d.Payload(), payload) {
		t.Fatalf("%v, %d bytes", err, len(d.Payload()))
	}
	check("shown", *d)
	if q := a.Queue("jobs"); q.Dead != 1 || q.Waiting+q.InFlight+q.Delayed != 0 {
		t.Errorf("the queue has %+v", q.QueueSummary)
	}
	seq := strconv.FormatUint(sent.Seq, 10)
	out, _, code := harness.Command(t, a, "dead", "show", "jobs", seq, "--data")
	if code != 0 || out != string(payload) {
		t.Errorf("dead show --data: exit code %d, %d bytes", code, len(out))
	}

	var wg sync.WaitGroup // at the same time, and then once more
	for range 2 {
		wg.Go(func() { _, _, _ = harness.Command(t, a, "dead", "retry", "jobs", seq) })
	}
	wg.Wait()
	if _, errs, code := harness.Command(t, a, "dead", "retry", "jobs", seq); code != 1 || !strings.Contains(errs, "no dead letter "+seq) {
		t.Errorf("a third time: exit code %d, %s", code, errs)
	}
	again := app.Take(1, 10)[0]
	if again.Seq == sent.Seq || again.Attempt != 1 || again.Priority != 2 || again.Key != "ac.me ☃" || again.ID != "order-17" ||
		again.ContentType != "image/png" || !maps.Equal(again.Headers, headers) || !bytes.Equal(again.Payload(), payload) {
		t.Errorf("the copy: seq %d, attempt %d, priority %d, key %q, %v, %d bytes", again.Seq, again.Attempt, again.Priority, again.Key, again.Headers, len(again.Payload()))
	}
	app.WantEmpty()
	harness.Equal(t, "dead letters left", len(a.Dead("jobs")), 0)
}

// A handler that hangs each time uses up the attempts as well.
func TestAHangingHandlerEndsInTheDeadLetters(t *testing.T) {
	harness.VirtualUnlessFullSize(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{YAML: harness.ThreeAttempts})
		sent := a.Publish("jobs", "hang", api.HeaderKey, "k")
		app := a.App("main")
		app.Query = "&lease=150ms"
		var last time.Time
		for attempt := 1; attempt <= 3; attempt++ {
			if got := app.Pull(1, harness.Timeout); len(got) != 1 || got[0].Attempt != attempt {
				t.Fatalf("attempt %d: %+v", attempt, got)
			}
			if attempt > 1 && harness.IsVirtual() {
				harness.Equal(t, "the time between attempts", time.Since(last), 150*time.Millisecond)
			}
			last = time.Now()
		}
		d := a.AwaitDead("jobs", 1)[0]
		if d.Seq != sent.Seq || d.Reason != "max_attempts" || d.Attempts != 3 || d.LastError != "the lease expired" || d.Key != "k" || !d.Unprioritised || d.Priority != 1 {
			t.Errorf("%+v", d)
		}
		app.WantEmpty()
	})
}

// In an ordered queue a failing message holds its lane, until it is a dead letter; then the others follow in order.
func TestAFailingHeadOfAnOrderedQueueDies(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{YAML: strings.Replace(harness.ThreeAttempts, "fair_share: true", "single_active_consumer: true", 1)})
		a.Batch("jobs", harness.BatchJob{Data: "poison"}, harness.BatchJob{Data: "a"}, harness.BatchJob{Data: "b"}, harness.BatchJob{Data: "rejected"}, harness.BatchJob{Data: "c"})
		app := a.App("main")
		var order []string
		for len(order) < 7 {
			for _, d := range app.Pull(1, harness.Timeout) {
				text := string(d.Payload())
				order = append(order, fmt.Sprint(text, d.Attempt))
				how := api.Settlement{Result: api.Ack}
				switch text {
				case "poison":
					how.Result = api.Nack
				case "rejected":
					how.Result = api.Reject
				}
				harness.Equal(t, text, a.SettleOne(d, how), api.StatusOK)
			}
		}
		harness.Equal(t, "order", strings.Join(order, " "), "poison1 poison2 poison3 a1 b1 rejected1 c1")
		harness.Equal(t, "dead letters", len(a.Dead("jobs")), 2)
		app.WantEmpty()
	})
}

// A reject moves at once, and `nats` sees the dead letter where the documentation says.
func TestRejectAndTheCommands(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: harness.ThreeAttempts})
		var seqs []string
		app := a.App("main")
		for i, priority := range []string{"0", "1", ""} {
			var headers []string
			if priority != "" {
				headers = []string{api.HeaderPriority, priority}
			}
			seqs = append(seqs, strconv.FormatUint(a.Publish("jobs", fmt.Sprintf("line 1\nmessage %d", i), append(headers, api.HeaderKey, "acme")...).Seq, 10))
			d := app.Pull(1, harness.Timeout)
			harness.Equal(t, "reject", a.SettleOne(d[0], api.Settlement{Result: api.Reject, Reason: "bad \x1b[2J data"}), api.StatusOK)
		}
		harness.Equal(t, "subjects", strings.Join(server.Subjects("FL_DEAD_jobs"), " "),
			fmt.Sprintf("fl.dead.jobs.d.acme.%s fl.dead.jobs.p0.acme.%s fl.dead.jobs.p1.acme.%s", seqs[2], seqs[0], seqs[1]))

		out, _, code := harness.Command(t, a, "dead", "list", "jobs")
		if code != 0 || !strings.Contains(out, "rejected") || strings.Count(out, "\n") != 4 || strings.Contains(out, "\x1b") {
			t.Errorf("dead list: exit code %d\n%s", code, out)
		}
		out, _, _ = harness.Command(t, a, "dead", "list", "jobs", "--max", "1")
		if !strings.Contains(out, seqs[0]) || !strings.Contains(out, "and 2 more") {
			t.Errorf("dead list --max 1:\n%s", out)
		}
		var list api.DeadList
		out, _, _ = harness.Command(t, a, "dead", "list", "jobs", "-o", "json")
		if err := json.Unmarshal([]byte(out), &list); err != nil || len(list.Dead) != 3 || list.Total != 3 || list.Dead[0].LastError != "bad \x1b[2J data" {
			t.Errorf("dead list -o json: %v\n%s", err, out)
		}
		out, _, _ = harness.Command(t, a, "dead", "show", "jobs", seqs[2])
		for _, want := range []string{"rejected", "published without a priority", "acme", "\nline 1\nmessage 2\n"} {
			if !strings.Contains(out, want) {
				t.Errorf("dead show has no %q:\n%s", want, out)
			}
		}
		if out, _, _ = harness.Command(t, a, "queues"); !strings.Contains(out, "DEAD") || !strings.Contains(out, " 3 ") {
			t.Errorf("queues:\n%s", out)
		}

		// One to a level of its own, the others to the queue's retry_priority.
		out, _, code = harness.Command(t, a, "dead", "retry", "jobs", seqs[1], "--priority", "0")
		harness.Equal(t, "dead retry", fmt.Sprint(code, " ", out), "0 {\"retried\":1,\"failed\":0}\n")
		out, _, code = harness.Command(t, a, "dead", "retry", "jobs", "--all")
		harness.Equal(t, "dead retry --all", fmt.Sprint(code, " ", out), "0 {\"retried\":2,\"failed\":0}\n")
		got := app.Take(3, 3)
		for i, want := range []struct {
			text  string
			level int
		}{{"message 1", 0}, {"message 0", 2}, {"message 2", 2}} {
			if !strings.HasSuffix(string(got[i].Payload()), want.text) || got[i].Priority != want.level || got[i].Attempt != 1 {
				t.Errorf("%d: %s at level %d, attempt %d; want %s at %d", i, got[i].Payload(), got[i].Priority, got[i].Attempt, want.text, want.level)
			}
		}

		a.Publish("jobs", "x")
		harness.Equal(t, "reject", a.SettleOne(app.Pull(1, harness.Timeout)[0], api.Settlement{Result: api.Reject}), api.StatusOK)
		out, _, code = harness.Command(t, a, "dead", "purge", "jobs")
		harness.Equal(t, "dead purge", fmt.Sprint(code, " ", out), "0 {\"purged\":1}\n")
		harness.Equal(t, "dead letters", len(a.Dead("jobs")), 0)
		if _, errs, code := harness.Command(t, a, "dead", "list", "nope"); code != 1 || !strings.Contains(errs, "unknown_queue") {
			t.Errorf("dead list nope: %d %s", code, errs)
		}
	})
}
