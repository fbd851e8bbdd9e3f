package tracker

import (
	"cmp"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/internal/jobindex"
	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// versionsTogether is how long new versions are collected before the dead letters are searched for their ids.
	versionsTogether = 20 * time.Millisecond
	// mostVersions bounds those that wait while the dead letters cannot be read.
	mostVersions = 1 << 16
	// tidyEvery is the least time between two rounds of forgetting released ids.
	tidyEvery = time.Minute
)

// version is a message that was published to replace those of its id below a sequence.
type version struct {
	key, id string
	seq     uint64
}

// ids is the tracker's part in letting ids follow their jobs.
type ids struct {
	versions    []version // whose dead letters are yet to be marked
	superseding bool
	releases    []api.Job // once delayed, now withdrawn: the stream of delayed jobs still refuses their ids
	tidied      time.Time
	known       uint64 // the queue's newest sequence at that time
}

// newVersion has the dead letters of an id marked in the journal, which forgets the version itself as soon as that is finished.
func (t *Tracker) newVersion(op *journal.Op) {
	token, id, _ := strings.Cut(op.Line, ":")
	key, ok := names.DecodeKey(token)
	if ok && op.Newest.Freed == 0 && t.q.Definition().DeadLetters.Enabled && len(t.ids.versions) < mostVersions {
		t.ids.versions = append(t.ids.versions, version{key, id, cmp.Or(op.Newest.Seq, t.q.Known()+1)})
		t.supersedeAfter(versionsTogether)
	}
}

func (t *Tracker) supersedeAfter(pause time.Duration) {
	if t.ids.superseding || len(t.ids.versions) == 0 {
		return
	}
	t.ids.superseding = true
	t.after(pause, func() {
		versions := t.ids.versions
		go func() {
			err := t.supersede(versions)
			t.post(func() { t.superseded(len(versions), err) })
		}()
	})
}

func (t *Tracker) superseded(n int, err error) {
	pause := versionsTogether
	if err == nil {
		t.ids.versions = t.ids.versions[n:]
	} else if !errors.Is(err, errAskAgain) {
		t.Warn("the dead letters cannot be searched for replaced versions; trying again", "queue", t.name, "error", err)
		pause = retryPause
	}
	t.ids.superseding = false
	t.supersedeAfter(pause)
}

// supersede marks the dead letters that are older than the versions of their ids. It runs off the loop.
func (t *Tracker) supersede(versions []version) error {
	if err := t.syncSide(&t.dead, &t.deadRows, time.Now().Add(answerWithin), nil); err != nil {
		return err
	}
	for _, v := range versions {
		var rows []sideRow
		step := func(w *jobindex.Walk) []sideRow { return t.olderLetters(v, w) }
		if err := walk(t, fromDead, step, func(found []sideRow) { rows = append(rows, found...) }); err != nil {
			return err
		}
		for _, r := range rows {
			stored, err := t.readSide(t.dead.stream, &t.deadRows, r.Pos)
			if errors.Is(err, errMoved) {
				continue
			}
			if err != nil {
				return err
			}
			if letter, _ := t.Dead.Describe(t.name, stored); letter.ID == v.id {
				t.post(func() {
					t.q.Supersede(letter.Seq)
					t.term.Commit(nil)
				})
			}
		}
	}
	return nil
}

func (t *Tracker) olderLetters(v version, w *jobindex.Walk) (rows []sideRow) {
	for r := range t.deadRows.StepByID(jobindex.IDOf(v.id), w) {
		if r.Group == jobindex.GroupOf(v.key, 0) && r.Value < v.seq && !t.q.State().IDs.Superseded.Has(r.Value) {
			rows = append(rows, r)
		}
	}
	return rows
}

// release frees the ids of withdrawn jobs that were delayed, and returns a function that calls proceed no earlier than that, or than its patience ends.
func (t *Tracker) release(proceed func()) func() {
	jobs, def, open := t.ids.releases, *t.q.Definition(), 2
	t.ids.releases = nil
	arrive := func() {
		if open--; open == 0 {
			proceed()
		}
	}
	released := sync.OnceFunc(arrive)
	t.after(writePatience, released)
	go func() {
		t.Delays.Release(def, jobs)
		t.post(released)
	}()
	return arrive
}

// withdrawDelayed frees the id of a job that ended while it was delayed, if it had replaced one in the queue.
func (t *Tracker) withdrawDelayed(job *api.Job) {
	if token, err := names.EncodeKey(job.Key); err == nil && job.ID != "" && journal.Withdraws(string(job.State)) {
		t.q.WithdrawDelayed(token+":"+job.ID, job.Delayed)
		t.term.Commit(nil)
	}
}

// tidyIDs forgets the released ids that JetStream no longer suppresses.
func (t *Tracker) tidyIDs(now time.Time) {
	def := t.q.Definition()
	if now.Sub(t.ids.tidied) < def.DedupWindow+tidyEvery {
		return
	}
	t.q.ForgetWithdrawn(t.ids.known)
	t.ids.tidied, t.ids.known = now, t.q.Known()
	before := now.Add(-def.DedupWindow - tidyEvery)
	go func() {
		if err := t.Delays.ForgetReleases(t.ctx, t.name, before); err != nil && t.ctx.Err() == nil {
			t.Warn("the marks of cancelled delayed jobs cannot be removed; trying again later", "queue", t.name, "error", err)
		}
	}()
}
