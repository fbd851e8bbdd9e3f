package journal

import (
	"slices"
	"testing"
	"time"
)

func TestMissingInAgreesWithHas(t *testing.T) {
	var s Set
	s.Raise(chunkBits + 5)
	s.addRange(chunkBits+60, chunkBits+70)
	s.addRange(2*chunkBits-3, 3*chunkBits+1)
	s.Add(5*chunkBits + 64)
	below, missing := map[uint64]uint64{}, uint64(0)
	for seq := range uint64(7 * chunkBits) {
		if slices.Contains([]uint64{0, 1, 63, 64, 65, chunkBits - 1}, seq%chunkBits) {
			below[seq] = missing
		}
		if !s.Has(seq) {
			missing++
		}
	}
	for from := range below {
		for to := range below {
			if got, want := s.MissingIn(from, to), below[max(from, to)]-below[from]; got != want {
				t.Fatalf("%d are missing from %d to %d, want %d", got, from, to, want)
			}
		}
	}
}

func TestEachLostJobCountsOnce(t *testing.T) {
	s, now := NewState(), time.Unix(1_797_500_000, 0)
	s.Stream = new(Stream)
	s.Finished.Add(11)
	want := func(what string, lost, gaps uint64, unreadable bool) {
		t.Helper()
		if l := s.Losses(); l.Recent(now) != lost || l.Gaps != gaps || l.Unreadable() != unreadable {
			t.Fatalf("after %s: %+v, want %d lost and %d gaps", what, l, lost, gaps)
		}
	}
	s.CountLostBelow(3, now)
	s.CountGaps(3, []Span{{4, 6}}, 2, now)
	want("the first search", 0, 2, false)
	for range 2 {
		s.CountGaps(3, []Span{{4, 6}, {10, 13}, {20, 21}}, 4, now)
		want("a loss", 3, 5, true)
	}
	if s.DropSample(4); !slices.Equal(s.Losses().Samples, []uint64{10, 20}) {
		t.Errorf("the samples are %v", s.Losses().Samples)
	}
	s.CountGaps(3, []Span{{4, 6}, {10, 13}}, 4, now)
	want("a job's return", 2, 4, false)
	s.CountLostBelow(15, now)
	want("a purge", 9, 0, false)
	now = now.Add(lossesShownFor)
	want("a day", 0, 0, false)
	s.CountLostBelow(16, now)
	want("another purge", 1, 0, false)
}
