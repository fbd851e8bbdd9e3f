//go:build long

package recovery

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// rewriteBackups runs "fairlead backup VERB" on backups of one stream, and returns the result.
func rewriteBackups(t *testing.T, verb string, sources ...harness.StreamCopy) harness.StreamCopy {
	t.Helper()
	args, target := []string{"backup", verb}, filepath.Join(harness.TempDir(t), "target")
	for _, c := range sources {
		args = append(args, c.Save(t))
	}
	if _, stderr, code := harness.Command(t, nil, append(args, target)...); code != 0 {
		t.Fatalf("backup %s: exit code %d: %s", verb, code, stderr)
	}
	chunks := slices.Collect(slices.Chunk([]byte(harness.ReadText(t, filepath.Join(target, "stream.arc.s2"))), 128<<10))
	return harness.StreamCopy{Name: sources[0].Name, Header: []byte(harness.ReadText(t, filepath.Join(target, "backup.json"))), Chunks: append(chunks, nil)}
}

// restoreAll restores single streams as docs/backup.md says: it stops the agents, restores the streams, and starts a leader.
func restoreAll(q *harness.TrackedQueue, copies ...harness.StreamCopy) {
	q.T.Helper()
	q.Member.Stop()
	q.Leader.Stop()
	for _, c := range copies {
		if c.Name == "FL_Q_q" {
			c = rewriteBackups(q.T, "skip", c)
		}
		harness.StreamOperator{T: q.T, Conn: q.Server.Connect()}.Restore(c)
	}
	q.StartLeader()
}

// The jobs lie behind others that take long to read, and the queue is full, so they stay among the delayed ones when they fall due.
func TestABackupHoldsJobsThatFallDueMeanwhile(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q := harness.StartTracked(t, "limits: {max_messages: 50}")
	a, operator := q.Member, harness.StreamOperator{T: t, Conn: q.Server.Connect()}
	noise := make([]byte, 512<<10) // compression must not shrink it
	for range 32 {
		_, _ = rand.Read(noise) // it never fails
		a.Publish("q", string(noise), api.HeaderDelay, "1h")
	}
	accepted, ids := harness.BatchJobs(50, "waiting", harness.BatchJob{}), harness.Numbered(200, "due")
	a.Batch("q", accepted...)
	first := time.Now().Add(5 * time.Second)
	a.DelayFrom(first, 5*time.Millisecond, ids)
	for _, id := range ids {
		accepted = append(accepted, harness.BatchJob{Data: id})
	}

	time.Sleep(time.Until(first))
	journal := operator.Backup("FL_J_q")
	delayed := operator.BackupAround("FL_DELAY_q", func() { time.Sleep(time.Second) }) // a slow reader
	delayed = rewriteBackups(t, "merge", delayed, operator.Backup("FL_DELAY_q"))
	restoreAll(q, journal, delayed, operator.Backup("FL_Q_q"), operator.Backup("FL_DEAD_q"))
	harness.Equal(t, "repeats", len(q.Leader.WantRun(accepted)), 0)
	harness.Eventually(t, "only the later jobs are delayed", harness.Timeout, func() bool { return harness.DelayedList(t, q.Leader, "q").Total == 32 })
	q.Leader.App("q").WantEmpty()
}

// A receipt from between the backup and the restore names a job that is gone. It must not come to name another.
func TestReceiptsNameNoOtherJobAfterARestore(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for name, x := range map[string]struct {
		streams []string
		waiting int
	}{
		"all streams":          {[]string{"FL_J_q", "FL_DELAY_q", "FL_Q_q", "FL_DEAD_q"}, 3},
		"an empty queue":       {[]string{"FL_J_q", "FL_DELAY_q", "FL_Q_q", "FL_DEAD_q"}, 0},
		"the journal survives": {[]string{"FL_Q_q"}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			q := harness.StartTracked(t, "fair_share: true, history: 1h, app_cancel: true")
			q.Leader.MustRun("pause", "q", "--key", "initech")
			old := harness.BatchJobs(x.waiting, "old", harness.BatchJob{Key: "initech"})
			q.Member.Batch("q", old...)
			var backup []harness.StreamCopy
			for _, stream := range x.streams {
				backup = append(backup, harness.StreamOperator{T: t, Conn: q.Server.Connect()}.Backup(stream))
			}
			var receipts []uint64
			for _, id := range harness.Numbered(2, "acme") {
				receipts = append(receipts, q.Member.Submit(id).Seq)
				q.Member.RunNext(api.Settlement{Result: api.Ack, Output: `"for acme"`})
			}
			restoreAll(q, backup...)
			a, fresh := q.Leader, harness.BatchJobs(2, "globex", harness.BatchJob{Key: "globex"})
			a.Batch("q", fresh...)
			a.RunNext(api.Settlement{Result: api.Ack, Output: `"for globex"`})

			for _, seq := range receipts {
				var job api.Job
				_, text, err := a.Call(a.HTTP, http.MethodGet, fmt.Sprintf("%s/%d", harness.JobsPath, seq), nil)
				if err != nil || json.Unmarshal(text, &job) != nil || job.Key == "globex" {
					t.Errorf("a receipt of acme shows %s (%v)", text, err)
				}
				if _, _, err := a.Call(a.HTTP, http.MethodPost, harness.JobsPath+"/cancel", fmt.Appendf(nil, `{"seq":%d}`, seq)); err != nil {
					t.Fatal(err)
				}
			}
			harness.Equal(t, "the jobs of globex", a.States("key=globex"), ":waiting :done")

			a.Stop() // its snapshot spans the skipped sequences
			q.StartLeader()
			q.Leader.MustRun("resume", "q", "--key", "initech")
			harness.Equal(t, "repeats", len(q.Leader.WantRun(append(old, fresh[1]))), 0)
		})
	}
}
