package backlog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// announce stores n messages of the given size, and tells the backlog.
func (r *fixture) announce(n int, subject string, size int) *Subject {
	for range n {
		r.store(subject, size)
		r.notice()
	}
	return r.LineOf(subject)
}

func newListedFixture() *fixture {
	r := newFixture()
	r.list()
	return r
}

// nextReads starts the reads that are due, and describes each by its filter and its number of messages.
func (r *fixture) nextReads() string {
	var list []string
	for _, read := range r.Reads(2) {
		r.open = append(r.open, read)
		list = append(list, fmt.Sprint(read.Filter, ":", read.Max))
	}
	return strings.Join(list, " ")
}

// fallBehind makes it look as if a read of the class had skipped all messages of the subject.
func (l *Subject) fallBehind() {
	l.skippedTo = l.last
	l.reindex()
}

func TestWhichReadsStart(t *testing.T) {
	// Two subjects have unread messages. A read of their class has the filter "0.".
	for name, c := range map[string]struct {
		buffered, bytes     int // in other classes
		own                 Class
		needed, behind, low bool // the first subject's turn has come; it was skipped; it has asked for a refill
		subjectReads        int
		want                string
	}{
		"an empty window":                    {want: "0.:1024"},
		"half a window":                      {buffered: Window / 2, want: "0.:1024"},
		"more than half":                     {buffered: Window/2 + 1},
		"little memory":                      {bytes: DefaultLimit - DefaultLimit/subjectReadDivisor + 1},
		"a turn beside a full window":        {buffered: Window, needed: true, want: "0.:512"},
		"a turn in a class with much":        {buffered: Window - 600, own: Class{buffered: Window / 4}, needed: true, want: "0.:600"},
		"the same beside a full window":      {buffered: Window, own: Class{buffered: Window / 4}, needed: true, want: "0.a:256"},
		"a turn in a class with many bytes":  {buffered: Window, own: Class{bytes: DefaultLimit / 4}, needed: true, want: "0.a:256"},
		"the turn of a skipped subject":      {buffered: Window - 600, needed: true, behind: true, want: "0.a:256"},
		"a turn while reads skip much":       {own: Class{waste: 1}, needed: true, want: "0.:4096 0.a:1"},
		"the same for a skipped subject":     {own: Class{waste: 1}, needed: true, behind: true, want: "0.:4096 0.a:256"},
		"a turn after reads have been waste": {own: Class{waste: 1, wasteful: true}, needed: true, want: "0.a:256"},
		"a refill":                           {buffered: Window, low: true, behind: true, want: "0.a:256"},
		"a refill in a wasteful class":       {buffered: Window, low: true, own: Class{wasteful: true}, want: "0.a:256"},
		"a refill that the class will bring": {buffered: Window, low: true},
		"a refill beside two windows":        {buffered: 2 * Window, low: true, behind: true},
		"a refill without memory":            {bytes: DefaultLimit, low: true, behind: true},
		"a refill beside many others":        {buffered: Window, low: true, behind: true, subjectReads: maxSubjectReads},
	} {
		r := newListedFixture()
		l := r.announce(2, "0.a", 1)
		r.announce(2, "0.b", 1)
		r.buffered, r.bytes, r.subjectReads, r.averageSize = c.buffered, c.bytes, c.subjectReads, DefaultLimit/subjectReadDivisor/256
		class := l.Class
		class.batch, class.buffered, class.bytes, class.waste, class.wasteful = maxReadSize, c.own.buffered, c.own.bytes, c.own.waste, c.own.wasteful
		if c.behind {
			l.fallBehind()
		}
		if c.needed {
			r.ReadNow(l)
		}
		if c.low {
			r.queueRefill(l)
		}
		expect.Equal(t, name, r.nextReads(), c.want)
	}
}

func TestALevelBehindAWindowOfUrgentJobsIsNotReadAhead(t *testing.T) {
	for urgent, want := range map[int]string{Window - 1: "0.:64 1.:64", Window: "0.:64"} {
		r := newListedFixture()
		r.announce(urgent, "0.a", 1)
		r.announce(2, "1.a", 1)
		expect.Equal(t, fmt.Sprint("the reads behind ", urgent), r.nextReads(), want)
	}
}

func TestAReadReservesWhatItIsExpectedToBring(t *testing.T) {
	const size = 1000
	r := newListedFixture()
	r.announce(300, "0.a", size)
	r.nextReads()
	expect.Equal(t, "the free bytes while sizes are unknown", r.freeBytes(), DefaultLimit/2)
	r.answer(0)
	if r.averageSize <= size-sizeAverageWindow || r.averageSize > size {
		t.Errorf("the average size is %d", r.averageSize)
	}
	r.SetLimit(240 * size)
	r.nextReads()
	r.answer(0)
	r.nextReads()
	expect.Equal(t, "the bytes that a nearly full window asks for", r.open[0].Bytes, (240-firstReadSize-120)*size)
	expect.Equal(t, "the free bytes", r.freeBytes(), 0)
	r.SetLimit(r.bytes * 2 / 3 * 101 / 100)
	expect.Equal(t, "the messages within one and a half limits", r.buffered, firstReadSize+120)
	r.SetLimit(size)
	expect.Equal(t, "the messages beyond that", r.buffered, 0)
}

func TestASkippedSubjectIsRefilledAtHalfOfItsPart(t *testing.T) {
	for _, c := range []struct{ size, half int }{{1, Window / 2}, {DefaultLimit / 16, 8}} {
		r := newListedFixture()
		l := r.announce(c.half+9, "0.a", c.size)
		for i, m := range r.stored[:c.half+2] {
			r.insert(l, i, m)
		}
		l.fallBehind()
		for _, want := range []int{0, 1, 1} {
			r.take("0.a")
			expect.Equal(t, fmt.Sprint("the refills at ", l.Buffered()), r.refillQueue.Len(), want)
		}
	}
}

func TestAWastefulClassSkipsToTheFirstMessageThatASubjectLacks(t *testing.T) {
	r := newListedFixture()
	full := r.announce(3, "0.full", DefaultLimit/2)
	r.insert(full, 0, r.stored[0])
	r.announce(1, "0.behind", 1).fallBehind()
	r.queueRefill(r.announce(1, "0.queued", 1))
	r.announce(1, "0.reading", 1).reading = true
	c := full.Class
	expect.Equal(t, "reads resume although no subject needs them", r.skipAhead(c), false)
	lacking := r.announce(1, "0.lacking", 1)
	r.announce(1, "0.full", 1)
	c.subjects += firstReadSize
	expect.Equal(t, "reads resume before the search is paid for", r.skipAhead(c), false)
	expect.Equal(t, "reads resume", r.skipAhead(c), true)
	expect.Equal(t, "the position", c.pos, 7)
	expect.Equal(t, "the range that the full subject has to read itself", []uint64{full.cursor, full.skippedTo}, []uint64{1, 6})
	expect.Equal(t, "what the lacking subject has missed", lacking.skippedTo, 0)
	expect.Equal(t, "there is more to skip", r.skipAhead(c), false)
	c.subjects = maxSubjectsPerStep + 1
	expect.Equal(t, "a crowded class is read anyway", r.skipAhead(c), true)
}

func TestAClassIsWastefulOnceSeparateReadsWouldBeCheaper(t *testing.T) {
	r := newListedFixture()
	r.announce(1, "0.kept", 1)
	skipped := r.announce(9, "0.skipped", (subjectReadCost/2-1)*smallMessage)
	skipped.fallBehind()
	r.announce(1, "0.waiting", 1)
	read := &Read{class: skipped.Class}
	r.handleClassRead(read, []Item{{Seq: 1, Subject: "0.kept", Size: r.stored[1].Size}, r.stored[1]}, false)
	expect.Equal(t, "the waste of a read of which half was kept", read.class.waste, 0)
	for i, want := range []bool{false, false, true} {
		r.handleClassRead(read, r.stored[2+i:3+i], false)
		expect.Equal(t, fmt.Sprint("wasteful at ", read.class.waste), read.class.wasteful, want)
	}
	expect.Equal(t, "the subjects that are read separately", r.refillQueue.Len(), 1)
}

func TestASubjectMayTakeTwiceItsPartOfTheMemory(t *testing.T) {
	r := newListedFixture()
	l := r.announce(20, "0.a", DefaultLimit/16)
	for _, other := range []string{"0.b", "0.c", "0.d"} {
		r.announce(1, other, 1)
	}
	r.fill()
	expect.Equal(t, "its messages in memory", l.Buffered(), 8)
	r.checkCounters(t)
}

func TestAWalkReadsTheClassOnlyIfAnySubjectCouldBeFirst(t *testing.T) {
	for _, c := range []struct {
		single, behind bool
		want           string
	}{{false, false, "0.:64"}, {true, false, "0.a:1024"}, {false, true, "0.a:1024"}} {
		r := newListedFixture()
		l := r.announce(2, "0.a", 1)
		r.buffered, l.Class.buffered = Window, Window
		if c.behind {
			l.fallBehind()
		}
		if !c.single {
			l = nil
		}
		r.Walk(0, l).Fetch()
		expect.Equal(t, fmt.Sprintf("%+v", c), r.nextReads(), c.want)
	}
}

func TestOneCallPassesABoundedNumberOfEmptySubjects(t *testing.T) {
	r := newListedFixture()
	for i := range maxSubjectsPerStep + 9 {
		r.announce(1, fmt.Sprint("0.t", i), 1)
	}
	c := r.Class("0.")
	c.pos = c.last
	c.First()
	expect.Equal(t, "the subjects that are left", len(c.followers), 9)
}

func TestASubjectIsNotReadTwiceAtOnce(t *testing.T) {
	r := newListedFixture()
	l := r.announce(2, "0.a", 1)
	l.fallBehind()
	for _, want := range []string{"0.:64 0.a:1024", ""} {
		r.queueRefill(l)
		expect.Equal(t, "the reads", r.nextReads(), want)
	}
}
