package idkeeper

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/core/jobindex"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/records/follow"
)

const (
	floodSteps, floodRows = 5, 5 * jobindex.StepRows
	firstSeq              = 1
)

var floodRow = queuedRow{subject: "d.acme", id: jobindex.IDOf("nightly")}

// newOfflineIndex returns an index that follows an empty queue. It has no NATS, and its loop is closed, so the test owns it.
func newOfflineIndex(t *testing.T) *Index {
	closed := loop.New()
	closed.Close()
	q := queue.New(config.Queue{Name: "q", Levels: 1}, journal.NewState(), time.Now(), nil)
	index := newIndex(Dependencies{}, &follow.Term{Loop: closed, Ctx: t.Context()}, q)
	index.queued.SetBounds(firstSeq, 0)
	return index
}

// withRunningLoop gives an offline index a running loop.
func withRunningLoop(t *testing.T, index *Index) *Index {
	index.term.Loop = loop.New()
	t.Cleanup(index.term.Loop.Close)
	return index
}

// newFloodedIndex returns an offline index that has indexed jobs of one tenant and one id.
func newFloodedIndex(t *testing.T) *Index {
	index := newOfflineIndex(t)
	for seq := range uint64(floodRows) {
		index.queued.RecordStored(follow.Numbered[queuedRow]{Seq: seq + 1, Row: floodRow})
	}
	return index
}

func TestARecountTakesStepsWhileJobsComeAndGo(t *testing.T) {
	index := newFloodedIndex(t)
	x, finished := &index.queuedRows, &index.q.State().Finished
	finished.Raise(101) // an operator has purged 100 jobs
	index.queued.SetBounds(firstSeq, 100)
	steps := uint64(1)
	for ; !index.removalsAccountedFor(); steps++ {
		if x.recount == nil || x.recount.next != steps*jobindex.StepRows+1 {
			t.Fatalf("after %d steps: %+v", steps, x.recount)
		}
		index.queued.RecordStored(follow.Numbered[queuedRow]{Seq: index.queued.Next(), Row: floodRow})
		for _, seq := range []uint64{x.recount.next - 1, x.recount.next} { // on both sides of the cursor
			finished.Add(seq)
			x.recordFinished(seq)
			index.queued.SetBounds(firstSeq, index.queued.Removed()+1)
		}
		index.continueRecount(x.recount)
	}
	if want := floodRows - 100 - floodSteps; steps != floodSteps+1 || x.unfinished != want {
		t.Errorf("%d rows in %d steps, want %d in %d", x.unfinished, steps, want, floodSteps+1)
	}
}

func TestARecountContinuesByItselfUnlessTheIndexIsReset(t *testing.T) {
	for want, meanwhile := range map[int]func(*Index){
		floodRows - 100: func(*Index) {},
		0:               func(t *Index) { t.queued.Reset() },
	} {
		index, got := withRunningLoop(t, newFloodedIndex(t)), -1
		index.q.State().Finished.Raise(101)
		index.queued.SetBounds(firstSeq, 100)
		err := index.term.Call(func() {
			index.removalsAccountedFor()
			meanwhile(index)
		})
		for range floodSteps {
			err = errors.Join(err, index.term.Call(func() { got = index.queuedRows.unfinished }))
		}
		if got != want || err != nil {
			t.Errorf("%d rows, want %d: %v", got, want, err)
		}
	}
}

func TestJobsAheadAreCountedInStepsAndOnce(t *testing.T) {
	index := newFloodedIndex(t)
	for seq := uint64(1); seq <= floodRows; seq++ {
		if seq%jobindex.StepRows > 0 {
			index.q.State().Finished.Add(seq)
		}
	}
	at := queue.AddressOf(index.q.Definition(), floodRow.subject)
	c := &aheadCount{x: index, group: jobindex.GroupOf(at.Key, at.Level), seq: floodRows + 3}
	for step := 1; step <= floodSteps+1; step++ {
		if known := c.step(); known || c.ahead != min(step, floodSteps) {
			t.Fatalf("step %d: %d ahead, known: %v", step, c.ahead, known)
		}
	}
	for range 4 { // the index grows past the job
		index.queued.RecordStored(follow.Numbered[queuedRow]{Seq: index.queued.Next(), Row: floodRow})
	}
	if known := c.step(); !known || c.ahead != floodSteps+2 {
		t.Errorf("%d ahead, want %d; known: %v", c.ahead, floodSteps+2, known)
	}
}

func TestACommonIDIsSearchedInSteps(t *testing.T) {
	index := withRunningLoop(t, newFloodedIndex(t))
	var sizes []int
	err := index.PlacesOfID(Queued, nil, "nightly", func(found []Place) { sizes = append(sizes, len(found)) })
	if err != nil || !slices.Equal(sizes, slices.Repeat([]int{jobindex.StepRows}, floodSteps)) {
		t.Errorf("steps of %v rows: %v", sizes, err)
	}
	err = index.PlacesOfID(Queued, nil, "nightly", func([]Place) { index.term.Post(index.queued.Reset) })
	if !errors.Is(err, follow.ErrAskAgain) {
		t.Errorf("a walk across a reset: %v", err)
	}
}
