package journal

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
)

func TestASnapshotOfLargeTablesShowsOneMoment(t *testing.T) {
	const n = 2*maxSortedKeys + 2
	s, random := NewState(), rand.New(rand.NewPCG(1, 2))
	apply := func(seq, version uint64, kinds ...Kind) {
		for _, kind := range kinds {
			s.Apply(&Op{
				Kind: kind, Seq: seq, Line: fmt.Sprint("p0.", seq), Attempt: int(version), Why: fmt.Sprint(version),
				Newest: &Newest{Seq: seq, Turn: version}, Usage: &Usage{Blame: int(version)},
			})
		}
	}
	for seq := uint64(1); seq <= n; seq += 2 {
		apply(seq, 1, Out, Revoke, Plan, Replace, Use)
		apply(seq+1, 1, Back)
	}
	out, back, plans, newest := maps.Clone(s.Out), maps.Clone(s.Back), maps.Clone(s.Plans), maps.Clone(s.Newest)
	accounts, revoked := maps.Clone(s.Ledger.Tenants), maps.Clone(s.Ledger.Revoked)
	kinds := []Kind{Out, Back, Done, Revoke, Release, Plan, Replace, Use}
	var text, piece []byte
	for e, last := s.Snapshot(), false; !last; text = append(text, piece...) {
		for range 200 {
			apply(1+random.Uint64N(2*n), 2, kinds[random.IntN(len(kinds))])
		}
		piece, last = e.Next(8 << 10)
	}
	got, err := DecodeState(text)
	if err != nil {
		t.Fatal(err)
	}
	for name, same := range map[string]bool{
		"out": maps.Equal(got.Out, out), "back": maps.Equal(got.Back, back), "plans": maps.Equal(got.Plans, plans),
		"newest": maps.Equal(got.Newest, newest), "accounts": maps.Equal(got.Ledger.Tenants, accounts),
		"revoked": maps.Equal(got.Ledger.Revoked, revoked), "finished": got.Remains.Len()+len(got.Finished.chunks) == 0,
	} {
		if !same {
			t.Errorf("%s is not as it was when the snapshot began", name)
		}
	}
}
