package wal

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// takeSnapshot writes a snapshot, and returns the sequence of its first record.
func (r *fixture) takeSnapshot() uint64 {
	r.t.Helper()
	r.RequestSnapshot()
	r.verify()
	return r.Anchor()
}

func TestAStoreThatStaysFullLosesItsSpareSnapshotsOnce(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	r.takeSnapshot()
	newest := r.takeSnapshot()
	trims := map[uint64]uint64{}
	for refusal := uint64(1); refusal <= 2*refusalsBeforeTrim; refusal++ {
		r.beginWrite(refusal)
		r.answer(Append, Result{Err: ErrNoRoom})
		if e := r.effects[0]; e.Kind == Trim {
			trims[refusal] = e.Seq
		}
		expect.Equal(t, "the store counts as full", r.StoreFull(), true)
		r.answer(Spill, Result{})
		r.answer(Pause, Result{})
	}
	expect.Equal(t, "the trims, by refusal", trims, map[uint64]uint64{refusalsBeforeTrim: newest})
	r.run()
	r.Force()
	r.verify()
	expect.Equal(t, "the snapshot after a few records", r.Anchor(), newest)
	r.retry(lowSpaceSnapshotBytes/10, 1, "failed")
	r.run()
	r.Force()
	r.verify()
	expect.Equal(t, "a snapshot comes early while space is short", r.Anchor() > newest, true)
}

func TestARecordThatIsTooLargeHalvesTheNextOnesAndTrimsNothing(t *testing.T) {
	r := newFixture(t, 1, 100_000)
	expect.Equal(t, "half of what fits in base64", r.OpBytes(), (70_000-envelopeBytes)/2)
	before := r.OpBytes()
	r.beginWrite(1)
	r.answer(Append, Result{Err: ErrTooLarge})
	r.answer(Pause, Result{})
	expect.Equal(t, "the bytes of operations", r.OpBytes(), before/2)
	r.retry(1, 9, strings.Repeat("x", before)) // an operation beyond the limit gets a record of its own
	r.verify()
}

func TestAJournalAtItsLimitGivesUpMoreWithEachRefusal(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	snapshot := r.takeSnapshot()
	r.Force()
	r.run()
	r.beginWrite(1)
	r.answer(Append, Result{Err: ErrAtLimit})
	expect.Equal(t, "the first trim", r.answer(Trim, Result{}).Seq, snapshot)
	r.answer(Append, Result{Err: ErrAtLimit})
	r.answer(DeleteFinished, Result{})
	expect.Equal(t, "the second trim", r.answer(Trim, Result{}).Seq, r.Last())
	expect.Equal(t, "the bytes between snapshots", r.snapshot.intervalBytes, r.config.Snapshot/8)
	r.beginWrite(2)
	r.answer(Append, Result{Err: ErrAtLimit})
	r.answer(Pause, Result{})
	expect.Equal(t, "the journal is too small before the records have shrunk", r.TooSmall(), false)
	r.beginWrite(3)
	r.answer(Append, Result{Err: ErrAtLimit})
	expect.Equal(t, "the journal is too small", r.TooSmall(), true)
}

func TestACandidateEmptiesTheJournalOnlyOnceAndOnlyAtItsOwnLimit(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	r.Log = New(r.config, Head{Last: r.Last()})
	r.Lead(r.clock, "a")
	for _, c := range []struct {
		refusal error
		then    []Kind
	}{{ErrNoRoom, []Kind{Salvage, Pause}}, {ErrAtLimit, []Kind{Salvage, DeleteFinished, Trim}}, {ErrAtLimit, []Kind{Salvage, Pause}}} {
		r.answer(Append, Result{Err: c.refusal})
		for _, kind := range c.then {
			r.answer(kind, Result{})
		}
	}
}

func TestRecordsAreTrimmedOnlyWellAfterASyncAndOneSnapshotIsSpared(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	r.takeSnapshot()
	spare := r.takeSnapshot()
	r.takeSnapshot()
	r.clock = r.clock.Add(2 * r.config.Sync)
	for _, want := range []uint64{1, spare} {
		r.takeSnapshot()
		r.TrimScrubbed(r.clock.Add(time.Hour)) // nobody has asked for a scrub
		r.run()
		expect.Equal(t, "the oldest record", r.records[0].Seq, want)
		r.clock = r.clock.Add(1)
	}
}

func TestOnlyAnOrdinarySnapshotBeginsWithASmallRecord(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	r.retry(100, 1000, "failed")
	r.run()
	records := func(request func()) uint64 {
		before := r.Last()
		request()
		r.verify()
		return r.Last() - before
	}
	expect.Equal(t, "two parts and a record for older agents", records(r.RequestSnapshot), 3)
	expect.Equal(t, "the size", r.snapshot.size, len(r.live.Encode()))
	expect.Equal(t, "a repair", records(func() { r.ReportMissing(r.Anchor()) }), 1)
	expect.Equal(t, "the last one", records(r.Seal), 1)
}

func TestSmallRecordsCountWithTheirOverhead(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	first := r.takeSnapshot()
	r.Force()
	r.run()
	r.SetLimit(recordsDivisor * 5 * int64(len(r.newest().Data)+recordOverhead))
	for range 5 {
		r.Force()
		r.run()
	}
	expect.Equal(t, "the next snapshot", r.Anchor(), first+6)
}

func TestOnlyRequiringTheSameFeaturesNeedsNoSnapshot(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	for _, c := range []struct {
		name               string
		required, snapshot bool
	}{{journal.FeatureIsolation, false, true}, {journal.FeatureIsolation, true, false}, {journal.FeatureCostBurst, true, true}, {journal.FeatureCostBurst, false, true}} {
		r.SetFeatures(journal.Features{Names: []string{c.name}, Required: c.required})
		expect.Equal(t, fmt.Sprintf("%+v", c), r.Due(), c.snapshot)
		r.run()
	}
}

func TestTheBufferOfALargeBatchIsNotKept(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	r.pending = make([]journal.Op, 0, 2*maxReusedOps)
	r.Force()
	r.run()
	expect.Equal(t, "its capacity", cap(r.pending), 0)
}
