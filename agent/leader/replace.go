package leader

import (
	"slices"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// replacing is a version whose publisher waits for an answer.
type replacing struct {
	*queue.Replacement
	reply func(*Answer)
}

// replace decides about the versions that the leader has heard of. Each is answered when the journal has what it replaces.
func (l *leader) replace() {
	var heard []replacing
	l.newer = slices.DeleteFunc(l.newer, func(r replacing) bool {
		if r.Seq <= l.q.Known() {
			heard = append(heard, r)
		}
		return r.Seq <= l.q.Known()
	})
	for _, r := range heard {
		l.q.IDs(l.w.Now()).Published(r.Replacement)
		steps := 2
		arrive := func() {
			if steps--; steps == 0 {
				l.commit(func() { r.reply(l.answer(Answer{})) })
			}
		}
		l.carryOut(arrive)
		l.tracked().WhenSwept(r.ID, arrive)
	}
}

// unheard bounds how many messages a new leader reads that were stored after the last record of the one before.
const unheard = 1024

// hear shows those messages to the queue: a version among them replaces jobs that would start first. When they cannot be read, their
// publishers say it.
func (l *leader) hear(seen journal.Mark, then func()) {
	l.w.Read(queue.Read{Filter: ">", From: seen.Seq + 1, Max: unheard}, func(messages []*queue.Message, _ bool, _ error) {
		if l.stopped() {
			return
		}
		for _, m := range messages {
			if m.Replaces != nil || m.Delayed != "" {
				l.saw(m)
			}
		}
		then()
	})
}
