package leader

import (
	"slices"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// replacing is a message that is to replace others, as soon as the leader has heard of it.
type replacing struct {
	*queue.Replacement
	then func(handle string)
}

// replaces notes what a message replaces. The record that knows of the message has that: whoever leads next reads only what is newer.
func (l *leader) replaces(r *queue.Replacement) {
	l.newer = append(l.newer, replacing{r, func(string) {}})
}

func (l *leader) replace() {
	l.newer = slices.DeleteFunc(l.newer, func(r replacing) bool {
		if r.Seq > l.q.Known() {
			return false
		}
		r.then(l.q.Replace(r.Replacement))
		return true
	})
}

// unheard bounds how many messages a new leader reads that were stored after the last record of the one before.
const unheard = 1024

// hear finds out whether there are any among them that replace others: only the leader before was told, and it has not written that down.
// When they cannot be read, their publishers say it.
func (l *leader) hear(seen journal.Mark, then func()) {
	l.w.Read(queue.Read{Filter: ">", From: seen.Seq + 1, Max: unheard}, func(messages []*queue.Message, _ bool, _ error) {
		if l.stopped() {
			return
		}
		for _, m := range messages {
			l.saw(m)
		}
		then()
	})
}
