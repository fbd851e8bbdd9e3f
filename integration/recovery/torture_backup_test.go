//go:build long

package recovery

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// parkedJobs is how many jobs and events are certain to wait during the backup.
const parkedJobs = 10

// A tortureBackup is a backup that was taken under load, and what the run knew at that time.
type tortureBackup struct {
	dir             string
	began, finished time.Time
	accepted        int      // how many jobs the ledger had when the backup began
	succeeded       []string // the workers' log when the backup had finished
}

// controlParked pauses or resumes a part of the load. Otherwise the workers could finish everything that the backup must hold
// before it ends, and an empty backup would pass. It asks each queue's leader, where a pause holds at once.
func (r *torture) controlParked(verb string) {
	r.agents[r.leaderOf("fair")].MustRun(verb, "fair", "--key", "tenant0")
	if r.feeds != nil {
		for _, queue := range []string{tickQueue, "right"} {
			r.agents[r.leaderOf(queue)].MustRun(verb, queue)
		}
	}
}

// backUp runs "backup create" while the publishers and workers go on.
func (r *torture) backUp() *tortureBackup {
	r.controlParked("pause")
	for i := range parkedJobs {
		id := fmt.Sprint("fair-parked-", i)
		r.mustRetry("publishing "+id, func(ctx context.Context) error {
			_, err := r.clients[0].Publish(ctx, "fair", client.Message{ID: id, Key: "tenant0", Data: []byte(id + " quick")})
			if err == nil && r.feeds != nil {
				err = r.emit(ctx, r.clients[0], eventPrefix+id)
			}
			return err
		})
		r.ledger.accept(acceptedJob{id: id, kind: "quick"})
	}
	b := &tortureBackup{dir: filepath.Join(harness.TempDir(r.t), "backup")}
	file := harness.WriteConfig(r.t, r.files[0])
	r.ledger.amend(func() { b.accepted = len(r.ledger.accepted) })
	b.began = time.Now()
	stdout, stderr, code := harness.Command(r.t, nil, "backup", "create", b.dir, "--config", file)
	b.finished, b.succeeded = time.Now(), harness.SucceededJobs(r.log)
	r.t.Logf("the backup lasted from %s to %s: %s", b.began.Format(ledgerClock), b.finished.Format(ledgerClock), strings.TrimSpace(stdout))
	harness.CheckPromise(r.t, "a backup under load is exact", code == 0, "exit code %d: %s", code, stderr)
	r.controlParked("resume")
	if code != 0 {
		return nil
	}
	return b
}

// restore ends this fleet and its cluster, and returns a new fleet on a single server that has only the backup.
func (r *torture) restore(b *tortureBackup) *torture {
	for i := range r.agents {
		r.workers[i].Kill()
		r.agents[i].Kill()
	}
	for _, n := range r.cluster.Nodes {
		n.Kill()
	}
	file := harness.Settings{NATS: harness.StartNATS(r.t).URL, YAML: strings.ReplaceAll(r.files[0].YAML, "replicas: 3", "replicas: 1")}
	restoreWith(r.t, file, b.dir)
	next := &torture{t: r.t, tap: newWiretap(), log: filepath.Join(harness.TempDir(r.t), "succeeded"), feeds: r.feeds}
	next.startFleet(file)
	next.controlParked("resume")
	return next
}

// checkRestore restores the backup, and accounts for everything that was accepted before it began.
func (r *torture) checkRestore(b *tortureBackup) {
	const prefix = "after the restore, "
	started, original := time.Now(), r.tap.deliveries()
	next := r.restore(b)
	var waited int
	var lost []string
	stalled := r.retry(func(ctx context.Context) error {
		outcomes, err := next.outcomes(ctx)
		waited, lost = r.ledger.auditRestore(b, original, outcomes)
		if err == nil && len(lost) > 0 {
			return fmt.Errorf("the queues are empty, but %d jobs are missing", len(lost))
		}
		return err
	})
	r.t.Logf("%d jobs were accepted before the backup, and %d of them depended on it", b.accepted, waited)
	harness.CheckPromise(r.t, prefix+"every queue recovers", stalled == nil, "%v", stalled)
	harness.CheckPromise(r.t, prefix+"there are jobs to check", waited >= parkedJobs, "%d jobs", waited)
	harness.CheckPromise(r.t, prefix+promiseKept, len(lost) == 0, "%d jobs: %v", len(lost), lost[:min(len(lost), 20)])
	for _, id := range lost[:min(len(lost), 5)] {
		r.t.Logf("%s\n  a lookup after the restore finds %s", r.ledger.describe(id, jobOutcomes{deliveries: original}), next.lookUp(id))
	}
	if r.feeds != nil {
		next.checkFeeds(feedOutcomes{began: b.began, finished: b.finished, original: original}, prefix)
	}
	for i := range next.agents {
		next.alive(next.agents[i].Process)
		next.alive(next.workers[i])
	}
	r.t.Logf("restoring and accounting took %v", time.Since(started).Round(time.Second))
}

// auditRestore counts the jobs that the backup had to hold, and names those that neither ran nor were dead letters after the restore.
// A job that died before the backup is among them: its dead letter must be restored.
func (l *jobAccounts) auditRestore(b *tortureBackup, original map[string][]tappedDelivery, restored jobOutcomes) (waited int, lost []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ended := map[string]bool{}
	for _, id := range b.succeeded {
		ended[id] = true
	}
	outdoes := func(rival string) bool {
		return len(restored.deliveries[rival]) > 0 || slices.ContainsFunc(original[rival], func(d tappedDelivery) bool { return d.seen.Before(b.finished) })
	}
	for _, job := range l.accepted[:b.accepted] {
		if ended[job.id] || job.optional && job.removalAsked.Before(b.finished) || slices.ContainsFunc(job.rivals, outdoes) {
			continue
		}
		waited++
		rejected := job.kind == "bad" && restored.dead[job.id]
		if !rejected && !slices.Contains(restored.succeeded, job.id) {
			lost = append(lost, job.id)
		}
	}
	return waited, lost
}

func TestTheLedgerFindsAJobThatABackupLacks(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	original := map[string][]tappedDelivery{"early": {{seen: at(19)}}, "late": {{seen: at(21)}}}
	// The backup finishes in second 20.
	for name, c := range map[string]struct {
		job                    acceptedJob
		ended, ran, dead, lost bool
	}{
		"ended in time":                {ended: true},
		"run after the restore":        {ran: true},
		"missing":                      {lost: true},
		"rejected":                     {job: acceptedJob{kind: "bad"}, dead: true},
		"rejected and gone":            {job: acceptedJob{kind: "bad"}, lost: true},
		"healthy and dead":             {dead: true, lost: true},
		"removed during the backup":    {job: acceptedJob{optional: true, removalAsked: at(19)}},
		"removed after the backup":     {job: acceptedJob{optional: true, removalAsked: at(21)}, lost: true},
		"a cancellation found nothing": {job: acceptedJob{removalAsked: at(19)}, lost: true},
		"replaced by a finished rival": {job: acceptedJob{rivals: []string{"early"}}},
		"replaced by a restored rival": {job: acceptedJob{rivals: []string{"restored"}}},
		"missing with its rival":       {job: acceptedJob{rivals: []string{"late"}}, lost: true},
	} {
		var l jobAccounts
		c.job.id = "job"
		l.accept(c.job)
		l.accept(acceptedJob{id: "accepted after the backup began"})
		b := &tortureBackup{finished: at(20), accepted: 1}
		restored := jobOutcomes{dead: map[string]bool{"job": c.dead}, deliveries: map[string][]tappedDelivery{"restored": {{}}}}
		if c.ended {
			b.succeeded = []string{"job"}
		}
		if c.ran {
			restored.succeeded = []string{"job"}
		}
		_, lost := l.auditRestore(b, original, restored)
		harness.Equal(t, name, len(lost) > 0, c.lost)
	}
}
