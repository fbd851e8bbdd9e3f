package journal

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

// A snapshot holds the state of its first moment, whatever happens between its pieces.
func TestSnapshotIgnoresLaterChanges(t *testing.T) {
	for seed := range int64(20) {
		r, s := rand.New(rand.NewSource(seed)), NewState()
		change := func(n int) {
			for range n {
				kind := []Kind{Out, Out, Back, Back, Done, Plan, Use, Revoke}[r.Intn(8)]
				s.Apply(&Op{Kind: kind, Seq: uint64(1 + r.Intn(200)), Line: fmt.Sprint("p0.k", r.Intn(9)), Attempt: r.Intn(9), Why: "é€",
					Usage: &Usage{Blame: r.Intn(9)}})
			}
		}
		change(15 * int(seed))
		want, e := s.Encode(), s.Snapshot()
		var got, piece []byte
		for last := false; !last; change(3) {
			piece, last = e.Next(100)
			if len(piece) > 100 || !utf8.Valid(piece) {
				t.Fatalf("seed %d: piece %q", seed, piece)
			}
			got = append(got, piece...)
		}
		if read, err := DecodeState(got); err != nil || !bytes.Equal(read.Encode(), want) {
			t.Fatalf("seed %d: %v\n got %s\nwant %s", seed, err, got, want)
		}
	}
}

func TestSizeBoundsEveryOperation(t *testing.T) {
	const most = math.MaxUint64
	for _, text := range []string{"x", strings.Repeat("x", 500), strings.Repeat("<\x01\xff", 500)} {
		for kind := Out; kind <= Charge; kind++ {
			op := Op{Kind: kind, Seq: most, Line: text, Attempt: math.MaxInt32, Fence: most, Until: time.Unix(1, 1), At: math.MaxInt64}
			switch kind {
			case Out:
				op.Delivery, op.Origin = Delivery{text, most}, Delivery{text, most}
			case Replace:
				op.Newest = &Newest{Turn: most, Seq: most, Line: text, Handle: text, Since: op.Until, Kept: text}
			case Use:
				op.Usage = &Usage{Starts: slices.Repeat([]Starts{{First: op.At, Last: op.At, Count: math.MaxInt32}}, 50)}
			case Clean:
				op.Seqs = slices.Repeat([]uint64{most}, 50)
			case Delay:
				op.Delayed = &Delayed{Line: text, ID: text, Why: text, Kind: text, Lock: text, Seq: most, Rank: most, At: op.At, Holds: op.At, Published: op.At}
			case Source:
				op.Position = &SourcePosition{Seq: most, Copy: Mark{Seq: most, At: op.Until}, Identity: text}
			case Charge:
				op.Charge = &StepCharge{Step: text, Cost: math.MaxInt64, At: op.At, Run: Delivery{text, most}}
			default:
				op.Why, op.Final = text, text
			}
			if n := len(appendOps(nil, []Op{op})) + 1; n > op.Size() {
				t.Errorf("kind %d takes %d bytes, and its size is %d", kind, n, op.Size())
			}
		}
	}
}

func TestACleanupListsAsManySequencesAsFit(t *testing.T) {
	const room = 1000
	op := Op{Kind: Clean, Seqs: make([]uint64, SeqsIn(room))}
	if size := op.Size(); size > room || size+seqBytes <= room {
		t.Errorf("%d sequences take %d of %d bytes", len(op.Seqs), size, room)
	}
}

func TestRequiredFeatures(t *testing.T) {
	for _, x := range []struct {
		Features
		refused bool
	}{
		{Features{KnownFeatures(), true}, false},
		{Features{[]string{"future"}, false}, false},
		{Features{[]string{FeatureIsolation, "future"}, true}, true},
	} {
		r, err := Decode((&Record{Features: x.Features}).Encode(nil))
		if errors.Is(err, ErrVersion) != x.refused || err == nil && !r.Features.Equal(x.Features) {
			t.Errorf("%+v: %+v, %v", x.Features, r, err)
		}
	}
}
