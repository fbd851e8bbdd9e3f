package tracker

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/records/idkeeper"
)

func TestEachWatchIsToldOnceAndLeavesNothing(t *testing.T) {
	const waiters = 100
	tracker, now := newOfflineTracker(t), time.Now()
	ws := &tracker.watches
	for i := range uint64(waiters) {
		ws.begin(&Query{ID: "nightly", Watch: &Watch{Waiter: i}}, now)
		if i < waiters/2 { // the others know only the id
			ws.followNewJob(1, "nightly", "acme")
			ws.followNewJob(2, "nightly", "acme")
		}
	}
	tracker.notify(&api.Job{Seq: 1, ID: "nightly", Key: "acme"})
	ws.expire(now.Add(time.Second))
	if left := len(ws.all) + len(ws.byID) + len(ws.bySeq); len(ws.notices) != waiters || left > 0 {
		t.Errorf("%d notices for %d waiters, and %d entries left", len(ws.notices), waiters, left)
	}
}

func TestAPageOfAnIDKeepsOnlyThePlacesBehindItsCursor(t *testing.T) {
	s := &search{ID: "nightly", Max: 2, After: Cursor{Source: fromID, Rank: 12}}
	var refs []ref
	for step := uint64(0); step < 30; step += 10 {
		var found []idkeeper.Place
		for seq := step + 1; seq <= step+10; seq++ {
			found = append(found, idkeeper.Place{Seq: seq})
		}
		refs = s.trimToPage(appendRefsOfID(refs, fromQueue, found))
	}
	if len(refs) != 3 || refs[0].Seq != 11 || refs[2].Seq != 9 {
		t.Errorf("kept %+v, want the three behind the cursor", refs)
	}
}

func TestALookupChangesNothing(t *testing.T) {
	tracker := newOfflineTracker(t)
	tracker.loop.Loop = loop.New()
	defer tracker.loop.Loop.Close()
	tracker.term.Progress = func(uint64) api.JSON { return "" }
	tracker.term.Commit = func(func()) {}
	before := string(tracker.q.State().Encode())

	expires := time.Now().Add(-time.Second).UTC()
	job, err := (&search{Tracker: tracker}).inspect(1, &queue.Message{Seq: 1, Line: "d.acme", Stored: expires.Add(-time.Minute), Expires: expires})
	if err != nil || job == nil || job.State != api.JobExpired || !job.EndedAt.Equal(expires) {
		t.Errorf("got %+v, %v; want a job that expired at %v", job, err, expires)
	}
	if after, ops := string(tracker.q.State().Encode()), tracker.q.Effects().Ops; after != before || len(ops) > 0 {
		t.Errorf("the lookup decided %+v, and left the state %s", ops, after)
	}
}
