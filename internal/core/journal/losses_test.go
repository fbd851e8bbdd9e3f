package journal

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/expect"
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

// withTenJobs returns the state of a stream whose ten jobs all wait, and evidence that agrees with it.
func withTenJobs() (*State, *Evidence) {
	s, now := NewState(), time.Unix(100, 0).UTC()
	s.Finished.Raise(1)
	s.Seen, s.Stream = Mark{Seq: 10, At: now}, &Stream{Origin: 1, Created: 1, Losses: Losses{From: 1, Lost: 100, At: InstantOf(now)}}
	return s, &Evidence{Origin: 1, Created: 1, First: 1, Last: 10, AtSeen: s.Seen, Answered: now}
}

func TestALostEndCountsUnlessTheStreamWasRestored(t *testing.T) {
	for created, want := range map[int64]uint64{1: 103, 200e6: 0} {
		s, e := withTenJobs()
		forked := time.UnixMicro(max(created, s.Seen.At.UnixMicro())).UTC()
		e.Created, e.Last, e.AtSeen, e.AtKept = created, 7, Mark{}, Mark{Seq: 7, At: time.Unix(70, 0)}
		s.Bind(e)
		expect.Equal(t, "the lost jobs", s.Losses().Lost, want)
		expect.Equal(t, "the fork", s.Stream.Fork, Mark{Seq: 8, At: forked})
		expect.Equal(t, "the newest message", s.Seen, e.AtKept)
	}
}

func TestOnlyTheLastSequenceWasReused(t *testing.T) {
	s, e := withTenJobs()
	e.AtSeen.At = e.AtSeen.At.Add(time.Second)
	e.Later, e.AtKept = e.AtSeen, e.AtSeen
	cut, _ := s.Bind(e)
	expect.Equal(t, "the cut", cut, &Op{Kind: Cut, Seq: 10})
	expect.Equal(t, "the newest sequence", s.Seen.Seq, 9)
}

func TestAStreamThatHasLostNothingIsNotCut(t *testing.T) {
	for name, change := range map[string]func(*State, *Evidence){
		"an older agent has kept a lost message's time": func(s *State, e *Evidence) {
			s.Stream.Fork.Seq, e.AtSeen.At = 11, time.Unix(50, 0)
		},
		"the newest message vouches for a fork": func(s *State, e *Evidence) { s.Stream.Fork, e.AtFork = s.Seen, s.Seen },
		"all jobs have finished, and the clock has gone back": func(s *State, e *Evidence) {
			s.Finished.Raise(11)
			e.Later = Mark{Seq: 5, At: time.Unix(200, 0)}
		},
	} {
		s, e := withTenJobs()
		change(s, e)
		_, why := s.Bind(e)
		expect.Equal(t, name, why, "")
	}
}

func TestVanishedMessagesAreSoughtOnlyInTheirOwnStream(t *testing.T) {
	s, e := withTenJobs()
	s.Stream.Vanished = Span{From: 3, To: 5}
	expect.Equal(t, "in the same stream", s.Suspect(e), 3)
	e.Origin++
	expect.Equal(t, "in another stream", s.Suspect(e), 0)
}

func TestKnownGapsLeaveTheEstimateWhenTheStreamPassesThem(t *testing.T) {
	s, e := withTenJobs()
	s.Stream.Losses = Losses{From: 1, Gaps: 3, Estimate: 3}
	s.CountLostBelow(3, e.Answered)
	expect.Equal(t, "the losses", s.Losses(), Losses{From: 3, Gaps: 1, Estimate: 1})
}

func TestASearchWithoutNewGapsChangesNoCount(t *testing.T) {
	s, e := withTenJobs()
	s.Stream.Losses.Gaps = 2
	for _, gaps := range [][]Span{{{From: 3, To: 5}}, nil} {
		s.CountGaps(1, gaps, 0, e.Answered.Add(time.Hour))
		expect.Equal(t, "the lost jobs", s.Losses().Lost, 100)
		expect.Equal(t, "the samples", s.Losses().Samples, nil)
	}
	s.Finished.Add(3)
	s.CountGaps(1, []Span{{From: 3, To: 4}, {From: 6, To: 7}}, 0, e.Answered)
	expect.Equal(t, "the samples of a finished and a lost job", s.Losses().Samples, []uint64{6})
}
