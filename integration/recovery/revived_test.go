//go:build long

package recovery

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const revivalQueues = `queues:
  - {name: q, fair_share: true, dedup_window: 1s}
  - {name: failed, sources: [{stream: FL_DEAD_q, subject: "fl.dead.q.>"}]}
capsules: [{name: q, queues: [q]}, {name: failed, queues: [failed]}]
`

// saveDelayedJobs returns a function that puts the present files of q's delayed jobs back. That undoes every later deletion.
func saveDelayedJobs(server *harness.NATSServer) (revive func()) {
	folder, saved := filepath.Join(server.Dir, "jetstream/$G/streams/FL_DELAY_q"), harness.TempDir(server.T)
	whileStopped := func(f func() error) {
		server.Restart(func() { harness.Equal(server.T, "copying the files", f(), nil) })
	}
	whileStopped(func() error { return os.CopyFS(saved, os.DirFS(folder)) })
	return func() {
		whileStopped(func() error { return errors.Join(os.RemoveAll(folder), os.CopyFS(folder, os.DirFS(saved))) })
	}
}

func TestARevivedJobNeverRuns(t *testing.T) {
	for _, c := range []struct {
		name        string
		pause       time.Duration // between the first jobs' end and their return
		deadLetters string
	}{
		{"at once", 15 * time.Second, "[acked]"},
		{"below the floor", 9 * time.Minute, "[acked cancelled]"},
	} {
		harness.RunVirtually(t, c.name, func(t *testing.T) {
			server := harness.StartNATS(t)
			settings := harness.Settings{ID: "a", NATS: server.URL, YAML: revivalQueues}
			a := harness.StartAgent(t, settings)
			for id, delay := range map[string]string{"acked": "40s", "cancelled": "40s", "cancelled early": "12m", "kept": "12m"} {
				a.Submit(id, api.HeaderDelay, delay)
			}
			a.Publish("q", "erased", api.HeaderKey, "gone", api.HeaderDelay, "40s")
			a.Stop()
			revive := saveDelayedJobs(server)
			a = harness.StartAgent(t, settings)
			a.MustRun("cancel", "q", "--key", "acme", "--id", "cancelled")
			a.MustRun("cancel", "q", "--key", "acme", "--id", "cancelled early")
			a.MustRun("erase", "q", "gone", "--yes")
			time.Sleep(40 * time.Second)
			harness.Equal(t, "the due job", a.RunNext(api.Settlement{Result: api.Ack}).ID, "acked")
			time.Sleep(c.pause)
			a.Stop()
			revive()
			a = harness.StartAgent(t, settings)
			time.Sleep(12 * time.Minute)

			harness.Equal(t, "the job that runs", a.RunNext(api.Settlement{Result: api.Ack}).ID, "kept")
			harness.WantText(t, a.MustRun("dead", "retry", "q", "--all"), `"retried":0`)
			a.App("q").WantEmpty()
			a.App("failed").WantEmpty()
			harness.Equal(t, "the delayed jobs", a.Queue("q").Delayed, 0)
			var ids []string
			for _, letter := range a.AwaitDead("q", len(strings.Fields(c.deadLetters))) {
				harness.Equal(t, "the reason", letter.Reason, "revived")
				ids = append(ids, letter.ID)
			}
			harness.Equal(t, "the dead letters", fmt.Sprint(slices.Sorted(slices.Values(ids))), c.deadLetters)
			a.MustRun("dead", "retry", "q", "--reason", "revived")
			harness.Equal(t, "the jobs that run on request", len(a.App("q").Hold(len(ids))), len(ids))
		})
	}
}

func TestWithoutDeadLettersASuspectedJobRuns(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		settings := harness.Settings{ID: "a", NATS: server.URL, YAML: "queues: [{name: q, dedup_window: 1s, dead_letters: {enabled: false}}]"}
		a := harness.StartAgent(t, settings)
		a.Submit("acked", api.HeaderDelay, "40s")
		a.Stop()
		revive := saveDelayedJobs(server)
		for range 2 {
			a = harness.StartAgent(t, settings)
			time.Sleep(40 * time.Second)
			a.RunNext(api.Settlement{Result: api.Ack})
			time.Sleep(9 * time.Minute)
			a.Stop()
			revive()
		}
	})
}

// withdrawLastWrite takes the newest delayed job out of its stream. The result stores it again, like a write that has stalled.
func withdrawLastWrite(server *harness.NATSServer) (arrive func()) {
	t, js := server.T, server.JetStream()
	stream, err := js.Stream(t.Context(), "FL_DELAY_q")
	harness.Equal(t, "opening the stream", err, nil)
	stored, err := stream.GetMsg(t.Context(), stream.CachedInfo().State.LastSeq)
	harness.Equal(t, "reading the job", err, nil)
	harness.Equal(t, "deleting the job", stream.DeleteMsg(t.Context(), stored.Sequence), nil)
	stored.Header.Del(jetstream.MsgIDHeader)
	return func() {
		_, err := js.PublishMsg(t.Context(), &nats.Msg{Subject: stored.Subject, Header: stored.Header, Data: stored.Data})
		harness.Equal(t, "the late write", err, nil)
	}
}

func TestAStalledWriteOfADelayedJobRuns(t *testing.T) {
	for _, stall := range []time.Duration{85 * time.Second, 6 * time.Minute} {
		harness.RunVirtually(t, stall.String(), func(t *testing.T) {
			server := harness.StartNATS(t)
			a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: "queues: [{name: q}]"})
			began := time.Now()
			a.Submit("stalled", api.HeaderDelay, "1s")
			arrive := withdrawLastWrite(server)
			a.Submit("in time", api.HeaderDelay, "2s") // the floor rises only to pass a job that has left
			harness.Equal(t, "the first job", a.RunNext(api.Settlement{Result: api.Ack}).ID, "in time")
			time.Sleep(stall - time.Since(began))
			arrive()
			harness.Equal(t, "the second job", a.RunNext(api.Settlement{Result: api.Ack}).ID, "stalled")
			harness.Equal(t, "the dead letters", a.Queue("q").Dead, 0)
		})
	}
}
