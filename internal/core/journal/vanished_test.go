package journal

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// Whatever begins and cuts come, a vanished message stays suspected. A finished one is only if its run was among the oldest.
func TestSuspectsAreTheVanishedMessages(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		origin := uint64(1 + random.IntN(2)*(chunkBits<<30-20))
		s := NewState()
		s.Stream = &Stream{Origin: origin}
		vanished, runs, first := map[uint64]bool{}, 0, origin
		for range 1 + random.IntN(12) {
			for range random.IntN(12) {
				if vanished[first] = random.IntN(2) == 0; !vanished[first] {
					s.Finished.Add(first)
				} else if !vanished[first-1] {
					runs++
				}
				first++
			}
			shared := *s.Stream
			before := string(appendStream(nil, &shared))
			s.NoteFirst(first)
			if string(appendStream(nil, &shared)) != before {
				t.Fatalf("seed %d: a record under way has changed", seed)
			}
		}
		end := origin + random.Uint64N(2*(first-origin)+1)
		s.Stream.cutVanished(end)
		for seq := origin; seq < first; seq++ {
			want, got := vanished[seq] && seq < end, s.Suspect(&Evidence{Origin: origin, First: seq}) == seq
			if want && !got || got && !want && runs <= maxFinishedRuns+1 {
				t.Fatalf("seed %d: message %d is suspected: %t; %+v", seed, seq, got, s.Stream)
			}
		}
		if len(s.Stream.Spared) > maxFinishedRuns {
			t.Fatalf("seed %d: %d runs", seed, len(s.Stream.Spared))
		}
	}
}

func TestVanishedRunsSpanChunks(t *testing.T) {
	s := NewState()
	s.Stream = &Stream{Origin: 1}
	for _, finished := range []Span{{2, 3*chunkBits + 70}, {9 * chunkBits, 11 * chunkBits}} {
		for seq := finished.From; seq < finished.To; seq++ {
			s.Finished.Add(seq)
		}
	}
	s.NoteFirst(11*chunkBits + 5)
	spared := [][2]uint64{{1, 3*chunkBits + 68}, {9*chunkBits - 1, 2 * chunkBits}}
	if s.Stream.Vanished != (Span{1, 11*chunkBits + 5}) || !slices.Equal(s.Stream.Spared, spared) {
		t.Errorf("%+v", s.Stream)
	}
}
