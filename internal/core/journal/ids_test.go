package journal

import "testing"

func TestIDsSurviveASnapshotButNotACut(t *testing.T) {
	s := NewState()
	for _, op := range []Op{
		{Kind: Done, Seq: 1, Why: Acked}, {Kind: Done, Seq: 2, Why: Cancelled}, {Kind: Done, Seq: 3, Why: Purged},
		{Kind: Done, Seq: 4, Why: Purged, Plain: true}, {Kind: Done, Seq: 5, Why: Dead},
		{Kind: Stale, Seq: 6}, {Kind: Done, Seq: 6, Why: Dead},
		{Kind: Done, Seq: 7, Why: Dead}, {Kind: Stale, Seq: 7},
		{Kind: Done, Seq: 8, Why: Cancelled}, {Kind: Done, Seq: 99, Why: Cancelled}, {Kind: Cut, Seq: 8},
	} {
		s.Apply(&op)
	}
	s, err := DecodeState(s.Encode())
	if err != nil {
		t.Fatal(err)
	}
	for seq := range uint64(100) {
		withdrawn, superseded := s.IDs.Withdrawn.Has(seq), s.IDs.Superseded.Has(seq)
		if withdrawn != (seq == 2 || seq == 3) || superseded != (seq == 6 || seq == 7) {
			t.Errorf("%d: withdrawn %v, superseded %v", seq, withdrawn, superseded)
		}
	}
}
