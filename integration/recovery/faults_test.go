//go:build long

package recovery

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// Agents are killed at any step of take, deliver and settle, one after the other, and started again: others go on with what
// they had.
func TestAgentsAreKilledUnderLoad(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	rng := rand.New(rand.NewPCG(harness.Seed(), 7))
	f := startFleet(t, harness.StartNATS(t), 3, 1)
	for range harness.BySize(10, 4) {
		f.awaitProgress(f.log.now(), harness.Timeout)
		time.Sleep(time.Duration(rng.Int64N(int64(2 * time.Second))))
		m := f.members[rng.IntN(len(f.members))]
		at := f.log.now()
		m.Kill()
		fair, jobs := f.awaitProgress(at, clusterTTL+2*time.Second)
		harness.CheckPromise(t, "L1", jobs <= harness.TimeLimit(clusterTTL+500*time.Millisecond) || fair > time.Second, "jobs on %v after a kill", jobs.Round(time.Millisecond))
		m.crash()
		m.restart()
	}
	f.end()
}

// The broker is away for a minute under load: publishers are told, pulls wait, the process is alive, and everything goes on
// alone. Without FAIRLEAD_SLOW the minute has four seconds.
func TestTheBrokerIsAwayForAMinute(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	minute := time.Duration(harness.BySize(60, 4)) * time.Second
	server := harness.StartNATS(t)
	f := startFleet(t, server, 2, 1)
	address := fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
	s := fleetSettings(server.URL, "watched", 1)
	s.Probes = address
	watched := harness.StartAgent(t, s)
	f.awaitProgress(f.log.now(), harness.Timeout)

	from := f.log.now()
	server.Kill()
	gone := time.Now()
	waited := make(chan string, 1)
	go func() { // a pull that begins in the outage and outlasts it
		all, err := watched.App("pool").TryPull(1, 3*time.Minute)
		waited <- fmt.Sprintf("%d messages, %v", len(all), err)
	}()
	alive := 0
	for time.Since(gone) < minute {
		if status, _, err := harness.Probe(address, "/livez"); err != nil || status != http.StatusOK {
			t.Errorf("/livez answers %d (%v) %v after the broker went away", status, err, time.Since(gone))
		}
		alive++
		time.Sleep(500 * time.Millisecond)
	}
	told := f.fair.refusals()
	harness.CheckPromise(t, "told", told[string(api.CodeBroker)] > 0, "publishers were told %v", told)
	for code := range told {
		if code != string(api.CodeBroker) && code != string(api.CodeOutcomeUnknown) {
			t.Errorf("publishers were told %s", code)
		}
	}
	select {
	case got := <-waited:
		t.Errorf("a pull did not wait: %s", got)
	default:
	}
	server.Start()
	f.log.outage(from)
	back := f.log.now()
	fair, jobs := f.awaitProgress(back, recovery)
	select {
	case got := <-waited:
		harness.Equal(t, "the pull that waited", got, "1 messages, <nil>")
	case <-time.After(harness.Timeout):
		t.Error("the pull that waited got nothing although work is there")
	}
	watched.End() // what its app did not settle comes again after the acknowledgement wait
	f.awaitCatchUp()
	harness.CheckPromise(t, "L6", true, "%v away, on after %v and %v, no backlog after %v; /livez asked %d times", minute, fair.Round(time.Millisecond),
		jobs.Round(time.Millisecond), (f.log.now() - back).Round(100*time.Millisecond), alive)
	f.end()
}

// The journals are deleted underneath, again and again: the leaders write them anew, and nothing is lost.
func TestTheJournalsAreDeletedUnderneath(t *testing.T) {
	harness.Slow(t)
	harness.VirtualUnlessFullSize(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		f := startFleet(t, server, 2, 1)
		js, err := jetstream.New(server.Connect())
		if err != nil {
			t.Fatal(err)
		}
		for range harness.BySize(4, 1) {
			f.awaitProgress(f.log.now(), harness.Timeout)
			for _, stream := range []string{"FL_J_fair", "FL_J_jobs"} {
				if err := js.DeleteStream(t.Context(), stream); err != nil {
					t.Fatal(err)
				}
				harness.LogFault(t, "deleted", "journal "+stream)
			}
			fair, jobs := f.awaitProgress(f.log.now(), harness.Timeout)
			harness.CheckPromise(t, "L2", fair < harness.TimeLimit(2*time.Second) && jobs < harness.TimeLimit(2*time.Second+clusterTTL), "on after %v and %v", fair.Round(time.Millisecond), jobs.Round(time.Millisecond))
		}
		f.end()
	})
}

// A queue's stream is deleted underneath: it is told, nothing is invented, and work goes on when setup has made it again.
func TestTheStreamIsDeletedUnderneath(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: harness.ThreeLevels})
	a.Batch("jobs", harness.BatchJobs(100, "gone", harness.BatchJob{})...)
	harness.Equal(t, "messages that a leader knows of", a.Queue("jobs").Waiting, 100)
	js, err := jetstream.New(server.Connect())
	if err != nil {
		t.Fatal(err)
	}
	harness.LogFault(t, "deleted", "stream FL_Q_jobs")
	if err := js.DeleteStream(t.Context(), "FL_Q_jobs"); err != nil {
		t.Fatal(err)
	}
	app := a.App("main")
	if _, refused := a.TryPublish("jobs", "x"); refused == nil {
		t.Error("a publish was accepted although there is no stream")
	}
	harness.Eventually(t, "the log tells it", harness.Timeout, func() bool { return strings.Contains(a.Stderr.String(), "stream does not exist") })
	if got, _ := app.TryPull(10, 2*time.Second); len(got) > 0 {
		t.Errorf("%q came out of a stream that is gone", harness.Payloads(got))
	}
	if lines := strings.Count(a.Stderr.String(), "\n"); lines > 100 {
		t.Errorf("the log has %d lines: it does not back off", lines)
	}
	if _, stderr, code := harness.Command(t, nil, "setup", "--config", a.Dir+"/fairlead.yaml", "--recreate", "jobs"); code != 0 {
		t.Fatalf("setup: exit code %d: %s", code, stderr)
	}
	harness.Eventually(t, "publishing works again", harness.Timeout, func() bool { _, refused := a.TryPublish("jobs", "new"); return refused == nil })
	harness.Equal(t, "what comes", string(app.Take(1, 1)[0].Payload()), "new")
	app.WantEmpty()
	harness.CheckPromise(t, "told", true, "publishers and the log; nothing invented, work on after setup")
}

// The server's store is full: publishers are told, acks go on, and room that they make is used, without anybody's help.
func TestTheStoreIsFull(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATSWith(t, "jetstream {max_file_store: 4MB, max_memory_store: 64MB}\n")
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: harness.ThreeLevels})
	payload := strings.Repeat("x", 64<<10)
	stored := 0
	for ; stored < 1000; stored++ {
		_, refused := a.TryPublish("jobs", payload)
		if refused != nil {
			harness.LogFault(t, "store full", string(refused.Code))
			if refused.Code != api.CodeBroker || refused.Reason != "store_full" || !strings.Contains(refused.Message, "store is full") || strings.Contains(refused.Message, "cannot be reached") {
				t.Errorf("publishers are told %v, reason %q", refused, refused.Reason)
			}
			t.Logf("refused after %d with %v", stored, refused)
			break
		}
	}
	if stored < 10 || stored >= 100 {
		t.Fatalf("%d messages of 64 KiB were stored in 4 MB", stored)
	}
	app := a.App("main")
	harness.Equal(t, "taken and acked from a full store", len(app.Take(stored, 8)), stored)
	harness.Eventually(t, "there is room again", harness.Timeout, func() bool { _, refused := a.TryPublish("jobs", payload); return refused == nil })
	harness.Equal(t, "what comes", len(app.Take(1, 1)), 1)
	app.WantEmpty()
	harness.CheckPromise(t, "S5", true, "%d stored until the store was full, all of them delivered; publishing went on by itself", stored)
}

// A network that is slow, and breaks now and then, loses nothing.
func TestASlowNetworkThatBreaks(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	f := startFleet(t, server, 2, 1)
	for range harness.BySize(3, 1) {
		f.awaitProgress(f.log.now(), harness.Timeout)
		from := f.log.now()
		for _, l := range f.links {
			l.Set(harness.LinkState{Delay: 30 * time.Millisecond})
		}
		f.awaitProgress(f.log.now(), harness.Timeout)
		for _, l := range f.links {
			l.Reset()
		}
		f.awaitProgress(f.log.now(), harness.Timeout)
		for _, l := range f.links {
			l.Change(harness.LinkState{})
		}
		f.log.outage(from)
	}
	f.end()
}

// An app process is stopped: its delivery's lease ends and the message goes to another app, which is not held up before.
func TestAStoppedAppsWorkMovesOn(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: jobs}]\ncapsules: [{name: main, queues: [jobs], concurrency: 10, lease: 4s}]\n"})
	a.Publish("jobs", "held")
	work := harness.Start(t, "app work", exec.Command(harness.Fairlead, "work", "main", "--concurrency", "1", "--", "sleep", "600"), a.Env()...)
	harness.Eventually(t, "the message is in flight", harness.Timeout, func() bool { return a.Capsule("main").InFlight == 1 })
	work.Signal(syscall.SIGSTOP)
	stopped := harness.Uptime()
	a.Publish("jobs", "other")
	harness.Equal(t, "what another app gets meanwhile", string(a.App("main").Take(1, 1)[0].Payload()), "other")
	if took := harness.Uptime() - stopped; took > harness.TimeLimit(2*time.Second) {
		t.Errorf("another app waited %v", took)
	}
	d := a.App("main").Pull(1, harness.Timeout)
	took := harness.Uptime() - stopped
	if len(d) != 1 || string(d[0].Payload()) != "held" || d[0].Attempt != 2 {
		t.Fatalf("%+v", d)
	}
	harness.CheckPromise(t, "S6", took < harness.TimeLimit(6*time.Second), "moved on %v after the stop, with a lease of 4 s", took.Round(time.Millisecond))
	harness.Equal(t, "ack", a.SettleOne(d[0], api.Settlement{Result: api.Ack}), api.StatusOK)
	work.Signal(syscall.SIGCONT)
}

// A message that kills its app each time ends in the dead letters; what stands behind it does not wait for that.
func TestAMessageThatKillsItsApp(t *testing.T) {
	harness.Slow(t)
	harness.VirtualUnlessFullSize(t, func(t *testing.T) {
		server, log := harness.StartNATS(t), newHistory()
		a := harness.StartAgent(t, harness.Settings{ID: "a", NATS: server.URL, YAML: strings.Replace(harness.ThreeAttempts, "[200ms, 400ms]", "[200ms]", 1)})
		a.Publish("jobs", "poison")
		deaths := 0
		for ; len(a.Dead("jobs")) == 0; deaths++ {
			if deaths == 10 {
				t.Fatal("ten apps died of it, and it is no dead letter")
			}
			died := make(chan int, 1)
			app := startWorker(a, log, workerOptions{handle: func(ctx context.Context, d api.Delivery) api.Settlement {
				died <- d.Attempt
				<-ctx.Done()
				return api.Settlement{}
			}})
			select {
			case got := <-died:
				if got > 3 { // one that dies before the agent knows that it has the message does not count
					t.Errorf("attempt %d of 3", got)
				}
				time.Sleep(50 * time.Millisecond) // its life
			case <-time.After(2 * time.Second): // it is buried, or about to be
			}
			app.crash()
		}
		a.Publish("jobs", "behind it")
		harness.Equal(t, "what still works", string(a.App("main").Take(1, 1)[0].Payload()), "behind it")
		dead := a.AwaitDead("jobs", 1)
		harness.CheckPromise(t, "S7", dead[0].Attempts == 3, "one dead letter after %d attempts, %d apps died", dead[0].Attempts, deaths)
	})
}

// The server and the agent restart while messages back off: attempts and delays are kept.
func TestBackoffsSurviveTheServer(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	s := harness.Settings{NATS: server.URL, Dir: harness.TempDir(t), YAML: strings.Replace(harness.ThreeLevels, "name: jobs", "name: jobs, retry: {max_attempts: 0}", 1)}
	a := harness.StartAgent(t, s)
	a.Batch("jobs", harness.BatchJobs(20, "m", harness.BatchJob{})...)
	app := a.App("main")
	said := time.Now()
	for _, d := range app.Hold(20) {
		harness.Equal(t, "nack", a.SettleOne(d, api.Settlement{Result: api.Nack, Delay: "6s"}), api.StatusOK)
	}
	a.Stop()
	server.Kill()
	server.Start()
	a = harness.StartAgent(t, s)
	soonest := time.Duration(0)
	for n := 0; n < 20; {
		got, err := a.App("main").TryPull(20, time.Second)
		if err != nil {
			continue // until NATS is back
		}
		for _, d := range got {
			if soonest == 0 {
				soonest = time.Since(said)
			}
			harness.Equal(t, "attempt of "+string(d.Payload()), d.Attempt, 2)
			harness.Equal(t, "ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
			n++
		}
		if time.Since(said) > 2*harness.Timeout {
			t.Fatalf("%d of 20 came", n)
		}
	}
	harness.CheckPromise(t, "attempts", soonest >= 6*time.Second, "20 of 20 at attempt 2, the first %v after the nacks with 6 s", soonest.Round(time.Millisecond))
}
