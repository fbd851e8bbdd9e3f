package tracker

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/history"
	"github.com/fairlead/fairlead/agent/internal/jobindex"
	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/agent/queue"
)

const floodSteps, floodRows = 5, 5 * jobindex.StepRows

var floodRow = queuedRow{line: "d.acme", id: jobindex.IDOf("nightly")}

// flooded returns an offline tracker that has indexed jobs of one tenant and one id.
func flooded(t *testing.T) *Tracker {
	tracker := offline(t)
	tracker.queued.next = 1
	for seq := range uint64(floodRows) {
		tracker.queued.heard(numbered[queuedRow]{seq: seq + 1, row: floodRow})
	}
	return tracker
}

// looping gives an offline tracker a running loop, without upkeep.
func looping(t *testing.T, tracker *Tracker) *Tracker {
	tracker.Loop = loop.New()
	t.Cleanup(tracker.Loop.Close)
	return tracker
}

func TestARecountTakesStepsWhileJobsComeAndGo(t *testing.T) {
	tracker := flooded(t)
	x, finished := &tracker.queuedRows, &tracker.q.State().Finished
	finished.Raise(101) // an operator has purged 100 jobs
	tracker.queued.removed = 100
	steps := uint64(1)
	for ; !tracker.accountedFor(); steps++ {
		if x.recount == nil || x.recount.next != steps*jobindex.StepRows+1 {
			t.Fatalf("after %d steps: %+v", steps, x.recount)
		}
		tracker.queued.heard(numbered[queuedRow]{seq: tracker.queued.next, row: floodRow})
		for _, seq := range []uint64{x.recount.next - 1, x.recount.next} { // on both sides of the cursor
			finished.Add(seq)
			x.finished(seq)
			tracker.queued.removed++
		}
		tracker.continueRecount(x.recount)
	}
	if want := floodRows - 100 - floodSteps; steps != floodSteps+1 || x.unfinished != want {
		t.Errorf("%d rows in %d steps, want %d in %d", x.unfinished, steps, want, floodSteps+1)
	}
}

func TestARecountContinuesByItselfUnlessTheIndexIsReset(t *testing.T) {
	for want, meanwhile := range map[int]func(*Tracker){
		floodRows - 100: func(*Tracker) {},
		0:               func(t *Tracker) { t.queued.reset() },
	} {
		tracker, got := looping(t, flooded(t)), -1
		tracker.q.State().Finished.Raise(101)
		tracker.queued.removed = 100
		err := tracker.on(func() {
			tracker.accountedFor()
			meanwhile(tracker)
		})
		for range floodSteps {
			err = errors.Join(err, tracker.on(func() { got = tracker.queuedRows.unfinished }))
		}
		if got != want || err != nil {
			t.Errorf("%d rows, want %d: %v", got, want, err)
		}
	}
}

func TestJobsAheadAreCountedInStepsAndOnce(t *testing.T) {
	tracker := flooded(t)
	for seq := uint64(1); seq <= floodRows; seq++ {
		if seq%jobindex.StepRows > 0 {
			tracker.q.State().Finished.Add(seq)
		}
	}
	at := queue.AddressOf(tracker.q.Definition(), floodRow.line)
	c := &aheadCount{t: tracker, group: jobindex.GroupOf(at.Key, at.Level), seq: floodRows + 3}
	for step := 1; step <= floodSteps+1; step++ {
		if known := c.step(); known || c.ahead != min(step, floodSteps) {
			t.Fatalf("step %d: %d ahead, known: %v", step, c.ahead, known)
		}
	}
	for range 4 { // the index grows past the job
		tracker.queued.heard(numbered[queuedRow]{seq: tracker.queued.next, row: floodRow})
	}
	if known := c.step(); !known || c.ahead != floodSteps+2 {
		t.Errorf("%d ahead, want %d; known: %v", c.ahead, floodSteps+2, known)
	}
}

func TestACommonIDIsSearchedInSteps(t *testing.T) {
	s := &search{Tracker: looping(t, flooded(t)), Query: Query{ID: "nightly", Max: 2, After: Cursor{Source: fromID, Rank: jobindex.StepRows + 2}}}
	step := func(w *jobindex.Walk) []ref { return s.refsOfID(fromQueue, w) }
	var refs []ref
	var sizes []int
	err := walk(s.Tracker, fromQueue, step, func(found []ref) {
		sizes = append(sizes, len(found))
		refs = s.firstOfID(append(refs, found...))
	})
	if err != nil || !slices.Equal(sizes, slices.Repeat([]int{jobindex.StepRows}, floodSteps)) {
		t.Errorf("steps of %v rows: %v", sizes, err)
	}
	if len(refs) != 3 || refs[0].seq != jobindex.StepRows+1 || refs[2].seq != jobindex.StepRows-1 {
		t.Errorf("kept %+v, want the three behind the cursor", refs)
	}
	if err := walk(s.Tracker, fromQueue, step, func([]ref) { s.post(s.queued.reset) }); !errors.Is(err, errAskAgain) {
		t.Errorf("a walk across a reset: %v", err)
	}
}

// stepSink records the entries that each step adds. Every step has a round of its own.
type stepSink struct {
	history.Catalog
	f       *follower[history.Contents]
	entries map[*round]int
	seqs    []uint64
}

func (s *stepSink) Add(seq uint64, c history.Contents) {
	s.entries[s.f.round] += len(c.Summaries)
	s.seqs = append(s.seqs, seq)
}

func TestTheHistoryIsIndexedInStepsOfEntries(t *testing.T) {
	f := &looping(t, offline(t)).history
	sink := &stepSink{f: f, entries: map[*round]int{}}
	f.index, f.next, f.round = sink, 1, &round{over: make(chan struct{})}
	batch := history.Contents{Summaries: make([]history.Summary, 1024)}
	var read []numbered[history.Contents]
	for seq := uint64(1); seq <= pageRows; seq++ {
		read = append(read, numbered[history.Contents]{seq: seq, row: batch})
		f.heard(numbered[history.Contents]{seq: pageRows + seq, row: batch}) // written while the page was read
	}
	c := &catchUp[history.Contents]{follower: f}
	c.apply(read, pageRows+1)
	if len(sink.seqs) != 2*pageRows || !slices.IsSorted(sink.seqs) || c.from != 2*pageRows+1 {
		t.Errorf("%d batches below %d, want %d in order", len(sink.seqs), c.from, 2*pageRows)
	}
	for _, n := range sink.entries {
		if n > indexedRows {
			t.Fatalf("a step indexed %d entries, want at most %d", n, indexedRows)
		}
	}
}

func TestEachWatchIsToldOnceAndLeavesNothing(t *testing.T) {
	const waiters = 100
	tracker, now := offline(t), time.Now()
	ws := &tracker.watches
	for i := range uint64(waiters) {
		ws.begin(&Query{ID: "nightly", Watch: &Watch{Waiter: i}}, now)
		if i < waiters/2 { // the others know only the id
			ws.entered(1, "nightly", "acme")
			ws.entered(2, "nightly", "acme")
		}
	}
	tracker.notify(&api.Job{Seq: 1, ID: "nightly", Key: "acme"})
	ws.expire(now.Add(time.Second))
	if left := len(ws.all) + len(ws.byID) + len(ws.bySeq); len(ws.notices) != waiters || left > 0 {
		t.Errorf("%d notices for %d waiters, and %d entries left", len(ws.notices), waiters, left)
	}
}
