package journal

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestTheOlderHalfGoesWhenTooMuchIsRemembered(t *testing.T) {
	var bits Bits
	for word := range uint64(maxWords + 1) {
		bits.add(word * bitsPerWord)
	}
	expect.Equal(t, "the oldest word", slices.Min(slices.Collect(maps.Keys(bits))), maxWords/2)
	ages := make(map[string]uint64, maxRemembered+1)
	for age := range uint64(maxRemembered + 1) {
		evictOlderHalf(ages, func(age uint64) uint64 { return age })
		ages[strconv.FormatUint(age, 10)] = age
	}
	expect.Equal(t, "the entries at the limit", len(ages), maxRemembered+1)
	evictOlderHalf(ages, func(age uint64) uint64 { return age })
	expect.Equal(t, "the oldest entry", slices.Min(slices.Collect(maps.Values(ages))), maxRemembered/2)
}

func TestTheIndexOfFinishersIsRebuiltOnlyAtTwiceTheirNumber(t *testing.T) {
	var f finishers
	for _, want := range []int{maxFinishers, 2 * maxFinishers, maxFinishers} {
		for range maxFinishers {
			f.add(finisher{seq: uint64(f.count)})
		}
		f.find(0)
		expect.Equal(t, "the index", len(f.index), want)
	}
}

func TestFinishedMessagesAreDroppedAndEncodedInBatches(t *testing.T) {
	const finished = 2 * maxPieceEffort
	s := NewState()
	for seq := range uint64(finished) {
		s.Remains.add(seq, "p0.a", true)
	}
	e := s.Snapshot()
	_, last := e.Next(1 << 30)
	expect.Equal(t, "one piece has visited everything", last, false)
	e.Close()
	expect.Equal(t, "the state has let go of the snapshot", s.encoder == nil, true)
	expect.Equal(t, "one call has dropped everything", s.Remains.Drop(finished), false)
	expect.Equal(t, "the messages that are left", s.Remains.Len(), finished-maxDroppedPerCall)
}

func TestScatteredSequencesAreEncodedInBatches(t *testing.T) {
	s := NewState()
	for k := range uint64(maxPieceEffort/wordsPerChunk + 1) {
		s.Finished.Add(k*chunkBits + 1)
	}
	_, last := s.Snapshot().Next(1 << 30)
	expect.Equal(t, "one piece has visited everything", last, false)
}

func TestFullChunksTakeNoMemoryAndAreCountedAndEncoded(t *testing.T) {
	s := NewState()
	set := &s.Finished
	for _, k := range []uint64{2, 3, 5} {
		for bit := range uint64(chunkBits) {
			set.Add(k*chunkBits + bit)
		}
		expect.Equal(t, "the chunk is shared", set.chunks[k] == fullChunk, true)
	}
	expect.Equal(t, "the gaps in a full chunk", set.MissingIn(2*chunkBits+5, 2*chunkBits+9), 0)
	expect.Equal(t, "the gaps across its edge", set.MissingIn(2*chunkBits-3, 2*chunkBits+1), 3)
	var lengths []uint64
	for r, more := (&runs{set: set, chunks: []uint64{2, 3, 5}}), true; more; {
		more = r.next(func(length uint64) { lengths = append(lengths, length/chunkBits) })
	}
	expect.Equal(t, "the runs, in chunks", lengths, []uint64{2, 2, 1, 1})

	set.Add(chunkBits + 5)
	copied := set.clone()
	set.Add(chunkBits + 6)
	expect.Equal(t, "a copy sees later changes", copied.Has(chunkBits+6), false)
	for _, c := range []struct{ floor, chunks uint64 }{{chunkBits, 4}, {2 * chunkBits, 1}, {5 * chunkBits, 0}} {
		set.Raise(c.floor)
		expect.Equal(t, fmt.Sprint("the chunks from ", c.floor), uint64(len(set.chunks)), c.chunks)
	}
}

func TestAnInstantIsCapped(t *testing.T) {
	expect.Equal(t, "the year", InstantOf(time.Unix(1_800_000_000, 0)).Add(math.MaxInt64).Time().UTC().Year(), 2200)
}

func TestTheSizeOfJobsCountsRunsAndCharges(t *testing.T) {
	s := NewState()
	s.Apply(&Op{Kind: Out, Seq: 1})
	s.Apply(&Op{Kind: Charge, Seq: 1, Charge: &StepCharge{Step: "step", Run: Delivery{Boot: "b"}}})
	expect.Equal(t, "the bytes", s.JobBytes(), int64(runningBytes+chargeBytes+len("step")+len("b")))
}

func TestOnlyLargeProgressIsCounted(t *testing.T) {
	s := NewState()
	for _, size := range []int{SmallProgress, SmallProgress + 1, SmallProgress} {
		s.setProgress(1, strings.Repeat("1", size))
		expect.Equal(t, fmt.Sprint("the count at ", size), s.LargeProgress(), size-SmallProgress)
	}
}
