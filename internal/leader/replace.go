package leader

import (
	"slices"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// pendingVersion is a publisher's unanswered request to let a newly stored job replace the older jobs with its id.
type pendingVersion struct {
	*queue.Replacement
	reply func(*Answer)
}

// applyVersions lets newly published jobs replace the older jobs with the same id. It handles those pending replace
// requests whose new job the leader has learned of by now. It answers each request once the journal has recorded which
// jobs were replaced.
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

// maxCatchUpMessages limits how many messages a new leader reads in catchUp.
const maxCatchUpMessages = 1024

// catchUp lets a new leader read the messages that were stored after the given one, which is the newest that the
// journal has recorded. It then calls the callback.
//
// Jobs that replace other jobs, and copies of delayed jobs, are passed to the queue at once. Otherwise a replaced job
// could start before the leader has read its replacement. A failed read is ignored, because publishers also report
// their replacements to the leader.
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
