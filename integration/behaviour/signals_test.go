//go:build long

package behaviour

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func wantPost(a *harness.Agent, path, body string, status int, words ...string) {
	a.T.Helper()
	answer, text, err := a.Call(a.HTTP, "POST", path, []byte(body))
	if err != nil || answer.StatusCode != status {
		a.T.Fatalf("%s: %s %v, want %d", path, text, err, status)
	}
	harness.WantMentions(a.T, path, string(text), words...)
}

func TestTheAnswersToASignal(t *testing.T) {
	withSteps(t, "steps: {max_bytes: 1KiB}, history: 1h", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		d := startWithStep(a, "x")
		const signals = "/v1/queues/q/signals/"
		waits := "/v1/messages/" + d.Token + "/signals/"
		wantPost(a, waits+"a/wait?timeout=1h", "", http.StatusOK, "until")
		wantPost(a, signals+"a?key=acme&id=x", "", http.StatusCreated)
		wantPost(a, fmt.Sprint(signals, "a?seq=", d.Seq), "2", http.StatusOK)
		wantPost(a, waits+"a/wait?timeout=0s", "", http.StatusOK, `{"value":true}`)
		wantPost(a, signals+"early?key=acme&id=x", "false", http.StatusCreated)
		wantPost(a, waits+"early/wait?timeout=0s", "", http.StatusOK, `{"value":false}`)
		harness.Equal(t, "the ordinary steps", a.Steps(d), "a=1")
		wantPost(a, waits+"late/wait?timeout=1s", "", http.StatusOK, "until")
		time.Sleep(time.Second)
		wantPost(a, signals+"late?key=acme&id=x", "1", http.StatusConflict, "wait_timed_out")
		wantPost(a, waits+"late/wait?timeout=1h", "", http.StatusOK, "timed_out")

		for _, query := range []string{"id=x", "key=other&id=x", fmt.Sprint("key=other&seq=", d.Seq), "seq=5"} {
			wantPost(a, signals+"b?"+query, "1", http.StatusNotFound)
		}
		for _, query := range []string{"", "key=acme", "id=x&seq=5", "seq=0", "id=%20"} {
			wantPost(a, signals+"b?"+query, "1", http.StatusBadRequest)
		}
		for _, query := range []string{"", "timeout=3655d", "timeout=3"} {
			wantPost(a, waits+"b/wait?"+query, "", http.StatusBadRequest, "timeout")
		}
		wantPost(a, signals+"b?key=acme&id=x", " null", http.StatusBadRequest, "null")
		wantPost(a, signals+"b?key=acme&id=x", strings.Repeat("1", 1024), http.StatusRequestEntityTooLarge, "max_bytes")
		a.SettleOne(d, api.Settlement{Result: api.Ack})
		wantPost(a, fmt.Sprint(signals, "a?seq=", d.Seq), "1", http.StatusNotFound)
		a.Submit("later", api.HeaderDelay, "1h")
		wantPost(a, signals+"a?key=acme&id=later", "1", http.StatusConflict, "delayed")
		a.Submit("twin", api.HeaderDedup, "none")
		a.Submit("twin", api.HeaderDedup, "none")
		wantPost(a, signals+"a?key=acme&id=twin", "1", http.StatusConflict, "several")
	})
}

// The end of a job deletes the outcome of its wait. Here it falls between each two of a late sender's requests to NATS.
func TestASenderThatRacesWithTheJobsEndHearsNoOtherOutcome(t *testing.T) {
	withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
		const roundTrip = 20 * time.Millisecond
		network := q.Server.Link(t)
		sender := harness.StartAgent(t, harness.Settings{ID: "sender", NATS: network.URL, YAML: q.YAML + "coordination: {lead: false}\n"})
		network.Set(harness.LinkState{Delay: roundTrip / 2})
		for winner, truth := range map[string]int{"signal": http.StatusOK, "timeout": http.StatusConflict} {
			heard := map[int]int{}
			for trips := range 20 {
				d := startWithStep(q.Leader, fmt.Sprint(winner, trips))
				path := fmt.Sprint("/v1/queues/q/signals/go?seq=", d.Seq)
				wantPost(q.Leader, "/v1/messages/"+d.Token+"/signals/go/wait?timeout=100ms", "", http.StatusOK, "until")
				if winner == "signal" {
					wantPost(q.Leader, path, "1", http.StatusCreated)
				}
				time.Sleep(100 * time.Millisecond)
				wantPost(q.Leader, "/v1/messages/"+d.Token+"/signals/go/wait?timeout=100ms", "", http.StatusOK)
				var sending sync.WaitGroup
				sending.Go(func() {
					for range 2 { // a sender repeats a call that has no definite answer
						if answer, _, err := sender.Call(sender.HTTP, "POST", path, []byte("2")); err == nil && answer.StatusCode < http.StatusInternalServerError {
							heard[answer.StatusCode]++
							return
						}
					}
				})
				time.Sleep(time.Duration(trips) * roundTrip)
				q.Leader.SettleOne(d, api.Settlement{Result: api.Ack})
				sending.Wait()
			}
			if heard[truth] == 0 || heard[http.StatusNotFound] == 0 || heard[truth]+heard[http.StatusNotFound] != 20 {
				t.Errorf("the %s had won, and senders heard %v", winner, heard)
			}
		}
	})
}

func TestAPipelinePaysForItsStepsAndWaitsForASignal(t *testing.T) {
	withSteps(t, "steps: true, history: 1h, limits: {cost_rate: 600/m, cost_burst: 10}", func(t *testing.T, q *harness.TrackedQueue) {
		var runs, calls atomic.Int64
		got := make(chan string, 1)
		startWorker(t, q.Member, 1, func(ctx context.Context, m *client.Message) error {
			runs.Add(1)
			cost := client.StepCost[int64]{Declared: 100, Used: func(tokens int64) int64 { return tokens }}
			for _, name := range []string{"read", "write"} {
				if _, err := client.StepWithCost(ctx, m, name, cost, func(context.Context) (int64, error) { return 30 * calls.Add(1), nil }); err != nil {
					return err
				}
			}
			answer, ok, err := client.WaitFor[string](ctx, m, "approval", 72*time.Hour)
			if err == nil {
				got <- fmt.Sprint(answer, " ", ok, " ", m.Attempt)
			}
			return err
		})
		seq := q.Member.Submit("x", api.HeaderCost, "0").Seq
		for _, pause := range []api.PauseReason{api.PauseBudget, api.PauseSignal} {
			harness.Eventually(t, "a pause for the "+string(pause), harness.Timeout, func() bool { return q.Member.JobBySeq(seq).Paused == pause })
		}
		harness.Equal(t, "the queue's cost", q.Member.Queue("q").Usage.Cost, 90)
		q.Leader.Kill()
		q.StartLeader()
		job := q.Member.JobBySeq(seq)
		if job.StepsCost != 90 || len(job.Steps) != 2 || *job.Steps[0].Cost != 30 || len(job.WaitingFor) != 1 || time.Until(job.WaitingFor[0].Until).Round(time.Hour) != 72*time.Hour {
			t.Errorf("the waiting job is %+v", job)
		}
		harness.WantMentions(t, "fairlead job", q.Member.MustRun("job", "q", "--id", "x"), "to wait for a signal", "approval until", "steps cost")
		harness.WantText(t, q.Leader.MustRun("signal", "q", "another", "--key", "acme", "--id", "x"), `"duplicate":false`)
		time.Sleep(10 * time.Second)
		_, err := harness.ClientOf(q.Leader.Socket).Signal(t.Context(), "q", client.JobRef{ID: "x", Key: new("acme")}, "approval", "yes")
		harness.Equal(t, "the signal's error", err, nil)
		harness.Eventually(t, "the job wakes", time.Second, func() bool { return len(got) > 0 })
		harness.Equal(t, "answer, attempt, runs and calls", fmt.Sprint(<-got, " ", runs.Load(), calls.Load()), "yes true 1 3 2")
	})
}

// A backup can hold a job's pause without its steps, if the job ended while the streams were being copied.
func TestASignalWakesAJobWhoseWaitWasNotRestored(t *testing.T) {
	withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		wait := func(id string) {
			d := startWithStep(a, id)
			wantPost(a, "/v1/messages/"+d.Token+"/signals/approval/wait?timeout=72h", "", http.StatusOK, "until")
			a.SettleOne(d, api.Settlement{Result: api.Snooze, Pause: api.PauseSignal, Delay: "72h"})
		}
		wait("restored")
		q.Server.Operator().Request("$JS.API.STREAM.PURGE."+harness.StepStream, nil)
		wait("intact")
		wantPost(a, "/v1/queues/q/signals/another?key=acme&id=intact", "", http.StatusCreated)
		wantPost(a, "/v1/queues/q/signals/approval?key=acme&id=restored", "", http.StatusCreated)
		harness.Equal(t, "the woken jobs", fmt.Sprint(harness.Payloads(a.App("q").Pull(2, time.Second))), "[restored]")
	})
}

// The job dies, is retried and waits again, between each two of a sender's requests to NATS.
func TestASignalWakesTheRetryOfAJobThatDiesDuringTheCall(t *testing.T) {
	withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
		const roundTrip = 400 * time.Millisecond
		a, network := q.Leader, q.Server.Link(t)
		sender := harness.StartAgent(t, harness.Settings{ID: "sender", NATS: network.URL, YAML: q.YAML + "coordination: {lead: false}\n"})
		network.Set(harness.LinkState{Delay: roundTrip / 2})
		for trips := range 12 {
			id := fmt.Sprint("job", trips)
			d := startWithStep(a, id)
			wantPost(a, "/v1/messages/"+d.Token+"/signals/go/wait?timeout=72h", "", http.StatusOK, "until")
			accepted := make(chan bool, 1)
			go func() {
				answer, _, err := sender.Call(sender.HTTP, "POST", fmt.Sprint("/v1/queues/q/signals/go?seq=", d.Seq), nil)
				accepted <- err == nil && answer.StatusCode == http.StatusCreated
			}()
			time.Sleep(time.Duration(trips) * roundTrip)
			a.SettleOne(d, api.Settlement{Result: api.Reject})
			time.Sleep(roundTrip / 4)
			postAsOperator[api.DeadRetried](a, "/dead/retry", `{"all":true}`)
			heir := a.App("q").Hold(1)[0]
			_, body, _ := a.Call(a.HTTP, "POST", "/v1/messages/"+heir.Token+"/signals/go/wait?timeout=72h", nil)
			waits := strings.Contains(string(body), "until")
			a.SettleOne(heir, api.Settlement{Result: api.Snooze, Pause: api.PauseSignal, Delay: "72h"})
			mustWake := <-accepted && waits
			if woken := a.App("q").Pull(1, time.Second); len(woken) > 0 {
				a.SettleOne(woken[0], api.Settlement{Result: api.Ack})
			} else if mustWake {
				t.Errorf("after %d round trips, the sender got 201, but the retried job still waits", trips)
			}
		}
	})
}

// Another signal arrives and lets the job end, between each two of a slow sender's requests to NATS. That sender is so slow
// that a sweep can delete its late signal before it has finished its checks.
func TestOnlyOneOfTwoSendersHearsThatItHasWon(t *testing.T) {
	withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
		const roundTrip = 700 * time.Millisecond
		a, network := q.Leader, q.Server.Link(t)
		slow := harness.StartAgent(t, harness.Settings{ID: "sender", NATS: network.URL, YAML: q.YAML + "coordination: {lead: false}\n"})
		network.Set(harness.LinkState{Delay: roundTrip / 2})
		for halfTrips := range 24 {
			d := startWithStep(a, fmt.Sprint("job", halfTrips))
			wins := func(sender *harness.Agent) bool {
				answer, _, err := sender.Call(sender.HTTP, "POST", fmt.Sprint("/v1/queues/q/signals/go?seq=", d.Seq), nil)
				return err == nil && answer.StatusCode == http.StatusCreated
			}
			slowWins := make(chan bool, 1)
			go func() { slowWins <- wins(slow) }()
			time.Sleep(time.Duration(halfTrips) * roundTrip / 2)
			fastWins := wins(a)
			a.SettleOne(d, api.Settlement{Result: api.Ack})
			if <-slowWins && fastWins {
				t.Errorf("after %d half round trips, both senders got 201", halfTrips)
			}
		}
	})
}
