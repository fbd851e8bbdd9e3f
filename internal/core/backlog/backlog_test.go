package backlog

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/scaletest"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

// fixture is a stream and a host. The message with sequence n is stored[n-1]; subjects are "LEVEL.TENANT".
type fixture struct {
	*Backlog
	stored []Item
	gone   map[uint64]bool
	skips  func() bool // whether a read leaves a message out
	open   []Read
	read   int // messages
	asked  int // calls of Waits
}

func newFixture() *fixture {
	r := &fixture{gone: map[uint64]bool{}, skips: func() bool { return false }}
	r.Backlog = New(r, true, 0)
	return r
}

func (r *fixture) LineOf(subject string) *Subject {
	if l := r.Subject(subject); l != nil {
		return l
	}
	return r.Add(subject, subject[:2], int(subject[0]-'0'), nil)
}

func (r *fixture) Waits(seq uint64) bool {
	r.asked++
	return !r.gone[seq]
}

func (r *fixture) Changed(l *Subject) {
	if l.Idle() {
		r.Drop(l)
	}
}

func (r *fixture) store(subject string, size int) {
	r.stored = append(r.stored, Item{Seq: uint64(len(r.stored) + 1), Subject: subject, Size: size})
}

// notice delivers the next notice.
func (r *fixture) notice() {
	if int(r.known) < len(r.stored) {
		r.MarkStored(r.LineOf(r.stored[r.known].Subject), r.known+1)
	}
}

func (r *fixture) list() {
	waiting := map[string]int{}
	for _, m := range r.stored {
		if !r.gone[m.Seq] {
			waiting[m.Subject]++
		}
	}
	r.BeginListing(1, uint64(len(r.stored)), nil)
	for _, m := range r.stored {
		l := r.LineOf(m.Subject)
		r.Recount(l, waiting[m.Subject]-l.Waiting(), true)
	}
	r.CommitListing()
}

func (r *fixture) answer(i int) {
	read := r.open[i]
	r.open = slices.Delete(r.open, i, i+1)
	var items []Item
	bytes, complete := 0, true
	for _, m := range r.stored[read.From-1:] {
		if m.Subject != read.Filter && (read.line != nil || !strings.HasPrefix(m.Subject, read.Filter)) || !read.LeaderOnly && r.skips() {
			continue
		}
		items = append(items, m)
		bytes += m.Size
		if len(items) == read.Max || bytes >= read.Bytes {
			complete = false
			break
		}
	}
	r.read += len(items)
	r.HandleRead(&read, items, complete)
}

func (r *fixture) fill() {
	for turn := 0; ; turn = testloop.Next(turn) {
		r.open = append(r.open, r.Reads(2)...)
		if len(r.open) > 0 {
			r.answer(0)
		} else if !r.HasMoreWork() {
			return
		}
	}
}

// take pops a line's first message, or asks for it and returns 0.
func (r *fixture) take(subject string) uint64 {
	l := r.LineOf(subject)
	if l.Buffered() == 0 {
		r.ReadNow(l)
		return 0
	}
	seq := l.Head().Seq
	r.gone[seq] = true
	r.Pop(l)
	r.MarkNotWaiting(l, seq)
	r.Changed(l)
	return seq
}

// oldest walks over the n oldest messages of a level.
func (r *fixture) oldest(level, n int) (seqs []uint64) {
	defer r.Unpin()
	for w := r.Walk(level, nil); len(seqs) < n; {
		m, seq, ok := w.Peek()
		switch {
		case !ok:
			return seqs
		case m == nil:
			w.Fetch()
			r.fill()
			w, seqs = r.Walk(level, nil), nil
		default:
			seqs = append(seqs, seq)
			w.Next()
		}
	}
	return seqs
}

// Notices lag, answers overtake each other, the window is tiny, and with odd seeds reads skip messages.
func TestSimulation(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { simulate(t, seed) })
	}
}

func simulate(t *testing.T, seed uint64) {
	const all, largest = 250, 100_000
	chance, honest := rand.New(rand.NewPCG(seed, 1)), seed%2 == 0
	subject := func() string { return fmt.Sprint(chance.IntN(2), ".", max(chance.IntN(8)-4, 0)) }
	r, newest := newFixture(), map[string]uint64{}
	r.skips = func() bool { return !honest && chance.IntN(20) == 0 }
	r.SetLimit(largest << (seed / 2 % 6) / 2)
	r.list()
	for step := 0; len(r.gone) < all; step++ {
		switch n := chance.IntN(100); {
		case step > 1000*all:
			t.Fatalf("%d of %d messages came", len(r.gone), all)
		case n < 25 && len(r.stored) < all:
			r.store(subject(), 1+chance.IntN(largest))
		case n < 50:
			r.notice()
		case n < 65 && len(r.open) > 0:
			r.answer(chance.IntN(len(r.open)))
		case n < 95:
			line := subject()
			if seq := r.take(line); seq > 0 && honest {
				if seq < newest[line] {
					t.Fatalf("%d came after %d", seq, newest[line])
				}
				newest[line] = seq
			}
		case n == 95 && step < 4*all:
			r.list()
		default:
			r.Audit(1)
			r.checkCleared(t)
			r.checkCounters(t)
		}
		r.open = append(r.open, r.Reads(2)...)
		if honest && r.bytes > r.limit*3/2+largest {
			t.Fatalf("%d bytes are in memory, with a limit of %d", r.bytes, r.limit)
		}
	}
	r.fill()
	if r.Waiting() != 0 || r.bytes != 0 || r.reserved != 0 {
		t.Errorf("left are %d messages, %d bytes, %d reserved", r.Waiting(), r.bytes, r.reserved)
	}
}

func (r *fixture) checkCleared(t *testing.T) {
	for _, m := range r.stored[:r.known] {
		if !r.gone[m.Seq] && m.Seq < max(r.ClearedBelow(r.Class(m.Subject[:2])), r.SubjectClearedBelow(r.Subject(m.Subject))) {
			t.Fatalf("message %d waits, and could be purged", m.Seq)
		}
	}
}

// checkCounters counts again whatever the backlog counts as it goes.
func (r *fixture) checkCounters(t *testing.T) {
	t.Helper()
	type counts struct{ subjects, waiting, buffered, bytes, reserved, subjectReads int }
	var all counts
	for _, c := range r.classes {
		var want counts
		for _, l := range r.subjects {
			if l.Class != c {
				continue
			}
			bytes := 0
			for _, m := range l.items {
				bytes += m.Size
			}
			if l.bytes != bytes {
				t.Fatalf("subject %s counts %d bytes, want %d", l.Name, l.bytes, bytes)
			}
			want.subjects++
			want.waiting += l.waiting
			want.buffered += len(l.items)
			want.bytes += bytes
		}
		if got := (counts{subjects: c.subjects, waiting: c.waiting, buffered: c.buffered, bytes: c.bytes}); got != want {
			t.Fatalf("class %s counts %+v, want %+v", c.Filter, got, want)
		}
		all.buffered += want.buffered
		all.bytes += want.bytes
	}
	for _, read := range r.open {
		all.reserved += read.reserved
		if read.line != nil {
			all.subjectReads++
		}
	}
	if got := (counts{buffered: r.buffered, bytes: r.bytes, reserved: r.reserved, subjectReads: r.subjectReads}); got != all {
		t.Fatalf("the backlog counts %+v, want %+v", got, all)
	}
}

func TestABusySubjectCanBePurgedBehindItsBacklog(t *testing.T) {
	const backlog = 5
	r := newFixture()
	r.list()
	for i := range 100 {
		r.store("0.a", 1)
		r.notice()
		r.fill()
		if i < backlog {
			continue
		}
		if seq, below := r.take("0.a"), r.SubjectClearedBelow(r.Subject("0.a")); below > seq+1 || below+backlog <= seq+1 {
			t.Fatalf("after message %d, the subject can be purged below %d", seq, below)
		}
	}
}

func TestEvictionDoesNotDependOnTheNumberOfTenants(t *testing.T) {
	r := newFixture()
	for i := range scaletest.Size(100_000) {
		r.store(fmt.Sprint("1.", i), 600)
	}
	r.list()
	if got := r.oldest(1, 64); len(got) != 64 || got[63] != 64 || r.read > Window {
		t.Errorf("the oldest are %v, after reading %d", got, r.read)
	}
	r.asked = 0
	if r.oldest(1, 64); r.asked != 64 {
		t.Errorf("64 victims took a look at %d messages", r.asked)
	}
	scaletest.Report(t, "%d jobs examined, %d read", r.asked, r.read)
}

func TestAWalkCanExceedTheWindow(t *testing.T) {
	r := newFixture()
	for i := range 200 {
		r.store(fmt.Sprint("1.", i%7), 1<<20)
	}
	r.list()
	if got := r.oldest(1, 64); len(got) != 64 || got[63] != 64 {
		t.Errorf("the oldest are %v", got)
	}
}

func TestSettledMessagesAreNotRead(t *testing.T) {
	const settled = 5 * maxSequencesPerStep
	r := newFixture()
	for seq := range uint64(settled + 1) {
		r.store("0.a", 600)
		r.gone[seq] = true
	}
	r.list()
	r.take("0.a")
	if reads := r.Reads(2); len(reads) > 0 || r.asked > maxSequencesPerStep {
		t.Errorf("one step looks at %d sequences, and reads %+v", r.asked, reads)
	}
	r.fill()
	if got := r.take("0.a"); got != settled+1 || r.read != 1 {
		t.Errorf("message %d came after %d were read", got, r.read)
	}
}

func TestALineThatNeverEmptiesDoesNotGrow(t *testing.T) {
	r := newFixture()
	r.list()
	r.store("0.paused", 1)
	r.store("0.a", 1)
	r.notice()
	r.notice()
	for range 100_000 {
		r.store("0.a", 1)
		r.notice()
		r.fill()
		r.take("0.a")
	}
	if l := r.Subject("0.a"); cap(l.items) > 8 || len(l.Class.expected.words) > minWordsToCompact+1 {
		t.Errorf("room for %d items, and %d words", cap(l.items), len(l.Class.expected.words))
	}
}
