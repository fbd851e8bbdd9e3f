//go:build long

package behaviour

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// resizedQueue is the queue "q", which is deployed several times with different sizes.
type resizedQueue struct {
	*harness.Agent
	t        *testing.T
	server   *harness.NATSServer
	js       jetstream.JetStream
	revision int
	replicas int
}

func startResized(t *testing.T, natsConfig, settings string) *resizedQueue {
	server := harness.StartNATSWith(t, natsConfig)
	return (&resizedQueue{t: t, server: server, js: server.JetStream()}).start(settings)
}

// start deploys the queue for the first time, and runs a job.
func (q *resizedQueue) start(settings string) *resizedQueue {
	q.deploy(settings)
	q.finish(1, 10)
	return q
}

// deploy replaces the agent with one whose queue has the given settings.
func (q *resizedQueue) deploy(settings string) {
	if q.Agent != nil {
		q.Stop()
	}
	q.revision++
	if q.replicas > 0 {
		if !strings.Contains(settings, "storage: {") {
			settings += ", storage: {}"
		}
		settings = strings.Replace(settings, "storage: {", fmt.Sprintf("storage: {replicas: %d, ", q.replicas), 1)
	}
	q.Agent = harness.StartAgent(q.t, harness.Settings{ID: fmt.Sprint("agent-", q.revision), NATS: q.server.URL,
		YAML: fmt.Sprintf("queues: [{name: q, revision: %d, %s}]", q.revision, settings)})
}

// finish runs n jobs, each with an output of the given size.
func (q *resizedQueue) finish(n, output int) {
	q.t.Helper()
	for range n {
		q.Publish("q", "x")
		q.SettleOne(q.App("q").Hold(1)[0], api.Settlement{Result: "ack", Output: harness.OutputOf(output)})
	}
}

// reject adds n dead letters of 200 KiB.
func (q *resizedQueue) reject(n int) {
	q.t.Helper()
	want := q.Queue("q").Dead + uint64(n)
	for range n {
		q.Publish("q", strings.Repeat("x", 200<<10))
		q.SettleOne(q.App("q").Hold(1)[0], api.Settlement{Result: "reject"})
	}
	harness.Eventually(q.t, "the dead letters are stored", harness.Timeout, func() bool { return q.Queue("q").Dead == want })
}

func (q *resizedQueue) info(stream string) *jetstream.StreamInfo {
	q.t.Helper()
	s, err := q.js.Stream(q.t.Context(), stream)
	if err != nil {
		q.t.Fatal(err)
	}
	return s.CachedInfo()
}

func (q *resizedQueue) awaitSize(stream string, size int64) {
	q.t.Helper()
	harness.Eventually(q.t, fmt.Sprint(stream, " has the size ", size), 2*time.Minute, func() bool { return q.info(stream).Config.MaxBytes == size })
}

func (q *resizedQueue) awaitWarning(words ...string) {
	q.t.Helper()
	harness.Eventually(q.t, fmt.Sprint("a warning with ", words), harness.Timeout, func() bool { return q.HasWarning(words...) })
}

func (q *resizedQueue) awaitNoWarning(word string) {
	q.t.Helper()
	harness.Eventually(q.t, "no warning with "+word, harness.Timeout, func() bool { return !q.HasWarning(word) })
}

// A resizeScenario tests a change of sizes. It gets the function that starts its queue.
type resizeScenario func(t *testing.T, start func(settings string) *resizedQueue)

func onOneServer(t *testing.T, scenario resizeScenario) {
	harness.VirtualUnlessFullSize(t, func(t *testing.T) {
		scenario(t, func(settings string) *resizedQueue { return startResized(t, "", settings) })
	})
}

func TestResizeBeyondWhatNATSCanReserve(t *testing.T) {
	for name, limit := range map[string]string{"server": "jetstream: {max_file_store: 64MB}", "account": accountWith("max_file: 64MB")} {
		t.Run(name, func(t *testing.T) {
			harness.VirtualUnlessFullSize(t, func(t *testing.T) {
				q := startResized(t, limit, "limits: {max_bytes: 8MiB}")
				if _, err := q.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "OTHER", MaxBytes: 48 << 20}); err != nil {
					t.Fatal(err)
				}
				// The journal takes the last free byte, and the stream for steps is new.
				q.deploy("steps: true, limits: {max_bytes: 32MiB, max_messages: 77}, storage: {journal_bytes: 8MiB, step_bytes: 16MiB}")
				q.awaitWarning("limits.max_bytes", "cannot reserve", "8 MiB")
				q.awaitWarning("storage.step_bytes", "cannot reserve")
				q.finish(1, 10)
				harness.Equal(t, "the old size", q.info("FL_Q_q").Config.MaxBytes, 8<<20)
				harness.Equal(t, "the other new limit", q.info("FL_Q_q").Config.MaxMsgs, 77)
				harness.WantText(t, strings.Join(q.Queue("q").Warnings, "\n"), "limits.max_bytes")

				if err := q.js.DeleteStream(t.Context(), "OTHER"); err != nil {
					t.Fatal(err)
				}
				q.awaitSize("FL_Q_q", 32<<20)
				q.awaitSize("FL_STEPS_q", 16<<20)
				q.awaitNoWarning("_bytes")
			})
		})
	}
}

func TestResizeBelowTheContents(t *testing.T) { onOneServer(t, resizeBelowTheContents) }

func resizeBelowTheContents(t *testing.T, start func(settings string) *resizedQueue) {
	const shared, sizes = "fair_share: {storage: true}, ", ", storage: {history_bytes: 1MiB, dead_letter_bytes: 1MiB}"
	q := start(shared + "history: 1h")
	q.finish(30, 60<<10)
	q.reject(6)
	oldest := q.info("FL_HISTORY_q").State.FirstSeq
	for range 2 { // a restart changes nothing
		q.deploy(shared + "history: 1h" + sizes)
		q.awaitWarning("storage.history_bytes", "history.max_age")
		q.awaitWarning("storage.dead_letter_bytes", "fairlead dead purge q")
		q.reject(1)
		harness.Equal(t, "the history's first sequence", q.info("FL_HISTORY_q").State.FirstSeq, oldest)
	}
	q.deploy(shared + "history: 5s" + sizes)
	q.MustRun("dead", "purge", "q", "--yes")
	q.awaitSize("FL_HISTORY_q", 1<<20)
	q.awaitSize("FL_DEAD_q", 1<<20)
	q.awaitNoWarning("_bytes")
}

func TestResizeThatDropsHistoryOrRefusesJobsWarns(t *testing.T) {
	onOneServer(t, resizeThatDropsHistoryOrRefusesJobs)
}

func resizeThatDropsHistoryOrRefusesJobs(t *testing.T, start func(settings string) *resizedQueue) {
	q := start("history: 1h, storage: {history_bytes: 8MiB}")
	q.finish(30, 60<<10)
	for range 6 {
		q.Publish("q", strings.Repeat("x", 200<<10))
	}
	q.deploy("history: 1h, limits: {max_bytes: 1MiB}, storage: {history_bytes: 1MiB}")
	q.awaitSize("FL_HISTORY_q", 1<<20)
	q.awaitWarning("storage.history_bytes", "dropped")
	q.awaitWarning("limits.max_bytes", "full")
	worker := q.App("q")
	worker.Take(6, 6)
	worker.Flush()
	q.finish(1, 10)
	q.awaitNoWarning("limits.max_bytes")
}

func TestResizeByRemovingTheSetting(t *testing.T) { onOneServer(t, resizeByRemovingTheSetting) }

func resizeByRemovingTheSetting(t *testing.T, start func(settings string) *resizedQueue) {
	q := start("history: 1h, steps: true, limits: {max_bytes: 8MiB}, " +
		"storage: {journal_bytes: 8MiB, delayed_bytes: 8MiB, dead_letter_bytes: 8MiB, history_bytes: 8MiB, step_bytes: 8MiB}")
	q.reject(1)
	edited := q.info("FL_DEAD_q").Config
	edited.MaxBytes = 9 << 20
	if _, err := q.js.UpdateStream(t.Context(), edited); err != nil {
		t.Fatal(err)
	}
	q.deploy("history: 1h, steps: true")
	for _, stream := range []string{"FL_Q_q", "FL_J_q", "FL_DELAY_q", "FL_HISTORY_q", "FL_STEPS_q"} {
		q.awaitSize(stream, -1)
	}
	q.awaitWarning("storage.dead_letter_bytes", "9 MiB")
	table := strings.Join(strings.Fields(q.MustRun("queues", "q")), " ")
	harness.WantText(t, table, "FL_DEAD_q 200.", "KiB 9.0 MiB 2% storage.dead_letter_bytes", "FL_DELAY_q 0 B no limit - storage.delayed_bytes")
}

func TestResizeAdviceForANewQueueThatDoesNotFit(t *testing.T) {
	harness.VirtualUnlessFullSize(t, func(t *testing.T) {
		server := harness.StartNATSWith(t, "jetstream: {max_file_store: 2500MB}")
		const sizes = "limits: {max_bytes: 1GiB}, storage: {journal_bytes: 1GiB, delayed_bytes: 1GiB, dead_letter_bytes: 256MiB}"
		a := harness.Launch(t, harness.Settings{ID: "first", NATS: server.URL, YAML: "queues: [{name: q, " + sizes + "}]"})
		harness.Eventually(t, "three tries have failed", harness.Timeout, func() bool { return strings.Count(a.Stderr.String(), "cannot be set up yet") >= 3 })
		harness.WantText(t, a.Stderr.String(), "3.25 GiB", "storage.journal_bytes (1 GiB)", "storage.dead_letter_bytes (256 MiB)")
		a.Kill()
		q := &resizedQueue{t: t, server: server}
		q.deploy(strings.ReplaceAll(sizes, "1GiB", "512MiB"))
		q.finish(1, 10)
	})
}

func TestResizeAdviceForSchedulesThatDoNotFit(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := startResized(t, "jetstream: {max_file_store: 64MB}", "limits: {max_bytes: 32MiB, max_schedules_per_key: 1}, storage: {journal_bytes: 8MiB, schedule_bytes: 32MiB}")
		answer, text, err := q.Call(q.HTTP, "PUT", "/v1/queues/q/schedules/sync", nil, api.HeaderEvery, "1m")
		if err != nil {
			t.Fatal(err)
		}
		harness.Equal(t, "the status", answer.StatusCode, 503)
		harness.WantText(t, string(text), `"reason":"store_full"`, "JetStream has no capacity for storage.schedule_bytes")
	})
}

func TestResizeAdviceNamesUnusedStreams(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		const sizes = "limits: {max_bytes: 32MiB}, storage: {journal_bytes: 8MiB}"
		q := startResized(t, "jetstream: {max_file_store: 64MB}", "history: 1h, limits: {max_bytes: 32MiB}, storage: {journal_bytes: 8MiB, history_bytes: 4MiB}")
		q.deploy(strings.Replace(sizes, "8MiB", "30MiB", 1))
		q.awaitWarning("cannot reserve", "does not use them: FL_HISTORY_q (4 MiB, ", " messages). If no other app")
		q.Stop()

		renamed := harness.Settings{ID: "renamed", NATS: q.server.URL, YAML: "queues: [{name: renamed, " + sizes + "}]"}
		q.Agent = harness.StartAgent(t, renamed)
		q.awaitWarning("FL_Q_renamed cannot be set up", "does not use them: FL_Q_q (32 MiB, ", "FL_J_q (8 MiB, ", "FL_HISTORY_q", "nats stream rm")
	})
}

// A server without max_file_store gets into this state if it restarts with less free disk.
func TestAQueueServesWhileNATSRefusesEveryUpdate(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const sizes = ", limits: {max_bytes: 32MiB}, storage: {history_bytes: 16MiB}"
	q := startResized(t, accountWith("max_file: 64MB"), "history: 24h"+sizes)
	limitTo := func(size string) {
		limitAccount(q.server, size)
		q.js = q.server.JetStream()
	}
	limitTo("20MB")
	q.deploy("history: 48h" + sizes)
	q.MustRun("wait")
	q.finish(1, 10)
	q.awaitWarning("FL_HISTORY_q keeps its old settings", "max_file_store")
	harness.Equal(t, "the old age", q.info("FL_HISTORY_q").Config.MaxAge, 24*time.Hour)
	_, stderr, code := harness.Command(t, nil, "setup", "--config", q.Dir+"/fairlead.yaml")
	harness.Equal(t, "setup fails", code != 0, true)
	harness.WantText(t, stderr, "FL_HISTORY_q keeps its old settings")

	limitTo("64MB")
	q.awaitNoWarning("FL_HISTORY_q")
	harness.Equal(t, "the new age", q.info("FL_HISTORY_q").Config.MaxAge, 48*time.Hour)
}

func TestAFirstScheduleWhileNATSCreatesNoStream(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		const yaml = "queues: [{name: jobs, limits: {max_bytes: 32MiB, max_schedules_per_key: 1}}]"
		server := harness.StartNATSWith(t, accountWith("max_file: 64MB"))
		harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: yaml}).Stop()
		limitAccount(server, "20MB")
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: yaml})
		a.SetSchedule("acme", "report", "tick", "Fairlead-Cron", "* * * * *")
		time.Sleep(time.Minute)
		harness.Equal(t, "the scheduled job", harness.Payloads(a.App("jobs").Hold(1))[0], "tick")
	})
}

func TestSchedulesAreTurnedOnWhileNATSCreatesNoStream(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		// More queues come first than an agent prepares at its start.
		const yaml = "queues: [{name: a, storage: {delayed_bytes: 32MiB}}, {name: b}, {name: c}, {name: d}, {name: e}, {name: f}, {name: g}, {name: h}, {name: jobs%s}]"
		server := harness.StartNATSWith(t, accountWith("max_file: 64MB"))
		first := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: fmt.Sprintf(yaml, "")})
		time.Sleep(10 * time.Second)
		first.Stop()
		limitAccount(server, "20MB")
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: fmt.Sprintf(yaml, ", revision: 2, limits: {max_schedules_per_key: 1}")})
		a.SetSchedule("acme", "report", "tick", "Fairlead-Cron", "* * * * *")
		time.Sleep(time.Minute)
		harness.Equal(t, "the scheduled job", harness.Payloads(a.App("jobs").Hold(1))[0], "tick")
	})
}

// The queue would never get an event that is accepted meanwhile.
func TestARefusedSubscriptionAcceptsNoEvents(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		const yaml = "events: {max_bytes: 16MiB}\nqueues: [{name: q, revision: %d, subscribe: [%s], limits: {max_bytes: 32MiB}}]"
		server := harness.StartNATSWith(t, accountWith("max_file: 64MB"))
		harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: fmt.Sprintf(yaml, 1, "old")}).Stop()
		limitAccount(server, "20MB")
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: fmt.Sprintf(yaml, 2, "old, new")})
		_, stderr, code := harness.Command(t, a, "emit", "new", "x")
		harness.Equal(t, "the event is refused", code != 0, true)
		harness.WantText(t, stderr, "not set up yet", "FL_Q_q")
	})
}

// limitAccount restarts a server that was configured by accountWith, and gives the account another storage limit.
func limitAccount(server *harness.NATSServer, size string) {
	server.Restart(func() {
		if err := os.WriteFile(server.Flags[1], []byte(accountWith("max_file: "+size)), 0o600); err != nil {
			server.T.Fatal(err)
		}
	})
}

func TestResizeIsNotNeededForAnEmbeddedServer(t *testing.T) {
	harness.Parallel(t)
	const huge = ", limits: {max_bytes: 500000GiB}, storage: {schedule_bytes: 500000GiB}}"
	a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: a" + huge + ", {name: q" + huge + "]"})
	a.Publish("q", "x")
	a.App("q").Take(1, 1)
	a.MustRun("schedules", "set", "q", "nightly", "--cron", "0 3 * * *")
}

func TestResizeIsNotNeededForADevRun(t *testing.T) {
	harness.Parallel(t)
	files := harness.Identity{Dir: harness.TempDir(t)}
	files.Write(t, "f.yaml", "nats: {embedded: {}}\nqueues: [{name: a, limits: {max_bytes: 500000GiB}}, {name: q, limits: {max_bytes: 500000GiB}}]")
	a := harness.StartDev(t, "--config", files.Dir+"/f.yaml")
	a.Publish("q", "x")
	a.App("q").Take(1, 1)
}

// That happens if fairlead setup runs with a new file before the agents are replaced.
func TestResizeThatWaitsDoesNotUndoALaterOne(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := startResized(t, "", "history: 1h")
		q.finish(30, 60<<10)
		q.deploy("history: 1h, storage: {history_bytes: 1MiB}")
		q.awaitWarning("storage.history_bytes")
		raised := q.info("FL_HISTORY_q").Config
		raised.MaxBytes = 8 << 20
		if _, err := q.js.UpdateStream(t.Context(), raised); err != nil {
			t.Fatal(err)
		}
		q.awaitNoWarning("storage.history_bytes") // the agent retries only while it warns
		harness.Equal(t, "the history's size", q.info("FL_HISTORY_q").Config.MaxBytes, raised.MaxBytes)
	})
}
