package tombstones

import (
	"fmt"
	"testing"
	"time"
)

func TestATombstoneCoversOnlyEarlierMessagesOfItsName(t *testing.T) {
	at := time.Unix(1000, 0)
	name := NameIn("t", "a")
	record := name.Add([]byte("damaged"), Mark{10, at}, true)
	for what, c := range map[string]struct {
		name    Name
		mark    Mark
		covered bool
	}{
		"the deleted message":  {name, Mark{10, at}, true},
		"an earlier version":   {name, Mark{7, at.Add(-time.Second)}, true},
		"a later version":      {name, Mark{11, at}, false},
		"a sequence is reused": {name, Mark{7, at.Add(time.Second)}, false},
		"another name":         {NameIn("t", "b"), Mark{7, at}, false},
	} {
		if got := c.name.Covers(record, c.mark); got != c.covered {
			t.Errorf("%s: covered is %t", what, got)
		}
	}
	if again := name.Add(record, Mark{20, at}, true); len(again) != len(record) || !name.Covers(again, Mark{20, at}) {
		t.Errorf("a second deletion gives %x", again)
	}
}

func TestATableIsBoundedAndForgetsItsOldestDeletions(t *testing.T) {
	const deletions = 100_000
	records := map[string][]byte{}
	for i := range deletions {
		name := NameIn("t", fmt.Sprint(i))
		records[name.Key] = name.Add(records[name.Key], Mark{Seq: 1}, true)
	}
	remembered := func(newest int) (n int) {
		for i := deletions - newest; i < deletions; i++ {
			if name := NameIn("t", fmt.Sprint(i)); name.Covers(records[name.Key], Mark{Seq: 1}) {
				n++
			}
		}
		return n
	}
	if all := remembered(deletions); len(records) > 4096 || all < 30_000 || all > 4096*8 || remembered(5000) != 5000 || remembered(10_000) < 9990 {
		t.Errorf("%d records remember %d deletions, and %d of the last 10,000", len(records), all, remembered(10_000))
	}
}

func TestARecordThatMayNotGrowReplacesItsOldestTombstone(t *testing.T) {
	a, b, mark := NameIn("t", "a"), NameIn("t", "b"), Mark{Seq: 1}
	if record := a.Add(nil, mark, false); len(record) > 0 {
		t.Errorf("an empty record has become %x", record)
	}
	if record := b.Add(a.Add(nil, mark, true), mark, false); a.Covers(record, mark) || !b.Covers(record, mark) {
		t.Errorf("got %x", record)
	}
}
