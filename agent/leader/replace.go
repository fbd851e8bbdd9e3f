package leader

import (
	"slices"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// pendingVersion is a version whose publisher waits for an answer.
type pendingVersion struct {
	*queue.Replacement
	reply func(*Answer)
}

// applyVersions decides about the versions that the leader has heard of. Each is answered when the journal has what it replaces.
func (l *leader) applyVersions() {
	var heard []pendingVersion
	l.pendingVersions = slices.DeleteFunc(l.pendingVersions, func(r pendingVersion) bool {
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
				l.commit(func() { r.reply(l.stampAnswer(Answer{})) })
			}
		}
		l.commitAndAwaitRemovals(arrive)
		l.trackerOrNoop().WhenSwept(r.ID, arrive)
	}
}

// maxCatchUpMessages bounds how many messages a new leader reads that were stored after the last record of the one before.
const maxCatchUpMessages = 1024

// catchUp shows those messages to the queue: a version among them replaces jobs that would start first. When they cannot be read, their
// publishers say it.
func (l *leader) catchUp(seen journal.Mark, then func()) {
	l.w.Read(queue.Read{Filter: ">", From: seen.Seq + 1, Max: maxCatchUpMessages}, func(messages []*queue.Message, _ bool, _ error) {
		if l.isStopped() {
			return
		}
		for _, m := range messages {
			if m.Replaces != nil || m.Delayed != "" {
				l.admit(m)
			}
		}
		then()
	})
}
