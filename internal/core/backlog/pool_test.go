package backlog

import (
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestAnUnpooledSubjectPrecedesLaterOnesWhileItFollowsItsClass(t *testing.T) {
	r := newListedFixture()
	c := r.announce(1, "0.first", 1).Class
	for _, subject := range []string{"0.a", "0.b"} {
		r.store(subject, 1)
		c.Pool(1)
		r.MarkPoolStored(c, uint64(len(r.stored)))
	}
	a, b := r.LineOf("0.a"), r.LineOf("0.b")
	r.Unpool(a, 1, true, 1)
	r.Unpool(b, 1, true, 2)
	r.checkCounters(t)
	expect.Equal(t, "a pool is left", c.HasUnreadPool(), false)
	expect.Equal(t, "the last sequence of an announced subject", a.last, 2)
	expect.Equal(t, "the first precedes the second", a.Precedes(2), true)
	expect.Equal(t, "the second precedes the first", b.Precedes(1), false)
	a.fallBehind()
	expect.Equal(t, "a skipped subject precedes", a.Precedes(9), false)
	r.fill()
	r.announce(1, "0.b", 1)
	expect.Equal(t, "a subject that was read precedes", b.Precedes(9), false)
}
