package journal

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestSimilarOperationsShareAnObjectAndKeepTheirDifferences(t *testing.T) {
	out, ack := Op{Kind: Out, Seq: 1, Line: "p0.a", Attempt: 1, Boot: "agent", Take: 1}, Op{Kind: Done, Seq: 1, Why: Acked}
	fenced, otherAck := out, ack
	fenced.Fence, otherAck.Line = 7, "p0.b"
	text := string((&Record{Ops: []Op{out, out, out, fenced}}).Encode(nil))
	expect.Equal(t, "the objects for four deliveries", strings.Count(text, `"agent"`), 2)
	text = string((&Record{Ops: []Op{ack, otherAck}}).Encode(nil))
	expect.Equal(t, "the objects for two acks, with their record", strings.Count(text, "{"), 2)
}

func TestEachCharacterThatNeedsItIsEscaped(t *testing.T) {
	for text, want := range map[string]string{"\n": `"\n"`, `"`: `"\""`, `\`: `"\\"`, "\u2028": `"\u2028"`, "p0.> ": `"p0.> "`} {
		expect.Equal(t, "the JSON", string(appendString(nil, text)), want)
	}
	expect.Equal(t, "a stray byte becomes valid", utf8.Valid(appendString(nil, "\x80")), true)
}

func TestARecordWithoutANewestMessageKeepsTheLastOne(t *testing.T) {
	s, seen := NewState(), Mark{Seq: 7, At: time.Unix(9, 0).UTC()}
	for _, written := range []Record{{Seen: seen}, {}} {
		read, err := Decode(written.Encode(nil))
		if err != nil {
			t.Fatal(err)
		}
		s.applyRecord(read)
		expect.Equal(t, "the newest message", s.Seen, seen)
	}
}

func TestTheSizeOfAnOperationCoversLargeNumbers(t *testing.T) {
	const large = math.MaxInt64
	window := &CostWindow{Costs: slices.Repeat([]int64{large}, 33)}
	for _, op := range []Op{
		{Kind: Use, Usage: &Usage{Window: window, Full: large, Spent: large, SpentAt: large, Budget: large, BudgetPer: large, Snoozed: large, Expires: large}},
		{Kind: Out, Seq: large, Attempt: large, Fence: large, Take: large, At: large, Terms: Terms{Started: large, Timeout: large, Surcharge: large}},
	} {
		if text := appendOps(nil, []Op{op}); len(text) > op.Size() {
			t.Errorf("%s is larger than %d bytes", text, op.Size())
		}
	}
}

func TestSplitKeepsCharactersWhole(t *testing.T) {
	expect.Equal(t, "the parts", Split([]byte("ab€c"), 4), [][]byte{[]byte("ab"), []byte("€c")})
}

func TestASnapshotKeepsEitherPartOfItsSources(t *testing.T) {
	for _, sources := range []Sources{{Scanned: 7}, {Positions: map[string]SourcePosition{"s": {}}}} {
		expect.Equal(t, fmt.Sprint(sources, " is omitted"), sources.IsZero(), false)
	}
}

func TestAJobWithoutAnIDStaysPlainThroughARetry(t *testing.T) {
	s := NewState()
	for _, op := range []Op{{Kind: Out, Seq: 1, Plain: true}, {Kind: Back, Seq: 1}, {Kind: Done, Seq: 1, Why: Cancelled}} {
		s.Apply(&op)
	}
	expect.Equal(t, "the finished messages", maps.Collect(s.Remains.All()), map[uint64]Remain{1: {Plain: true}})
}

func TestOnlySleepsAndSignalsWaitAndAnUnknownPauseIsABackoff(t *testing.T) {
	for pause, want := range map[Pause]bool{0: false, Sleeping: true, ForSignal: true, GaveWay: false} {
		expect.Equal(t, fmt.Sprint("the pause ", pause, " waits"), pause.Waits(), want)
	}
	expect.Equal(t, "a newer version's pause", Pause(len(pauseHolds)).Hold(), holds.Backoff)
}

func TestAnUnknownOperationIsSkippedAndMissingSubjectsAreEmpty(t *testing.T) {
	record, err := Decode([]byte(`{"v":1,"ops":[{"of_a_newer_version":1},{"out":[7]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	expect.Equal(t, "the operations", record.Ops, []Op{{Kind: Out, Seq: 7, Attempt: 1}})
}

func TestARecordOmitsWhatIsUnset(t *testing.T) {
	expect.Equal(t, "the JSON", string((&Record{Part: &Part{Number: 1, Of: 1}}).Encode(nil)), `{"v":1,"term":0,"by":"","n":0,"state":{"part":1,"of":1,"data":""}}`)
}

func TestASnapshotKeepsAVersionThatIsStillDelayed(t *testing.T) {
	s := NewState()
	s.Finished.Raise(9)
	s.Newest["a:x"] = Newest{Turn: 1, Handle: "delayed"}
	expect.Equal(t, "the version is kept", bytes.Contains(s.Encode(), []byte(`"a:x"`)), true)
}
