package backlog

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestASearchRecoversASkippedMessageOrWritesItOff(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		r := newListedFixture()
		l := r.announce(3, "0.a", 1)
		r.HandleRead(&r.Reads(2)[0], r.stored[2:], true)
		r.Audit(1)
		for from := uint64(1); from <= 2; from++ {
			search := r.Reads(2)[0]
			expect.Equal(t, "the range", []uint64{search.From, search.Last, search.upTo}, []uint64{from, 2, 2})
			expect.Equal(t, "a second search", r.nextReads(), "")
			if deleted {
				r.HandleRead(&search, r.stored[2:], false)
				break
			}
			r.HandleRead(&search, r.stored[from-1:from], false)
		}
		expect.Equal(t, "further reads", r.nextReads(), "")
		expect.Equal(t, "all messages are in memory", l.Buffered() == 3, !deleted)
		expect.Equal(t, "the write-off", r.TakeWriteOff(), deleted)
	}
}

func TestAnAuditOfCorrectReadsFindsNothing(t *testing.T) {
	r := newFixture()
	r.store("0.a", 1)
	r.store("0.a", 1)
	r.list()
	r.announce(2, "0.a", 1)
	for range 4 {
		r.Audit(1)
		r.fill()
		r.take("0.a")
	}
	expect.Equal(t, "the messages that were read", r.read, 4)
	expect.Equal(t, "the write-off", r.TakeWriteOff(), false)
	expect.Equal(t, "the bound of a dropped subject", r.SubjectClearedBelow(nil), 5)
	l := r.announce(2, "0.a", 1)
	expect.Equal(t, "the bound of an unread subject", r.SubjectClearedBelow(l), 5)
	l.fallBehind()
	expect.Equal(t, "the bound of a skipped subject", r.Begin(l.Class), 5)
}

func TestAListingDropsMessagesThatMayHaveBeenDeleted(t *testing.T) {
	for _, c := range []struct {
		floor        uint64
		change, want int
	}{{1, 0, 3}, {1, -1, 0}, {2, 0, 0}} {
		r := newListedFixture()
		l := r.announce(3, "0.a", 1)
		r.fill()
		r.BeginListing(c.floor, 3, nil)
		r.Recount(l, c.change, true)
		expect.Equal(t, fmt.Sprintf("%+v", c), l.Buffered(), c.want)
	}
}

func TestANegativeCountLeavesWithItsSubject(t *testing.T) {
	r := newListedFixture()
	r.Recount(r.LineOf("0.a"), -2, false)
	expect.Equal(t, "the waiting messages", r.Waiting(), 0)
}

func TestOneOldMessageDoesNotKeepTheBitsOfLaterOnes(t *testing.T) {
	var set sequenceSet
	set.add(1)
	for word := uint64(1); word <= minWordsToCompact; word++ {
		expect.Equal(t, "the words before a compaction is worthwhile", len(set.words), int(word))
		set.add(word * wordBits)
		set.remove(word * wordBits)
	}
	expect.Equal(t, "the words", set.words, []word{{bits: 2}})
}
