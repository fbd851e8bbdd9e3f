package leader

import (
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/internal/member/agentwide"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// reader is the leader's state for listing and reading the stream.
type reader struct {
	skipLoggedAt    time.Time // when a skipped message was last logged
	ends            Ends
	notices         noticeTracker
	polling         bool   // at the ends of the stream
	awaitedSeq      uint64 // the last message of the stream when it was looked at, if nothing had been heard of that
	noticed         bool   // a notice has arrived since unheard was set
	listing         bool
	listedAt        time.Time        // when the stream was, last
	bufferedNotices []*queue.Message // stored meanwhile
	pendingVersions []pendingVersion // versions whose publishers were faster than their notices

	lastNotice      *queue.Message // that was heard of last; nil once it is read
	awaitingContent *queue.Message // that can be handed out, but whose content is being read
	afterContent    []func()       // wait for that

	share         agentwide.ReadShare
	relisting     bool // a listing has failed, and the next try is scheduled
	resuming      bool // see resume
	lastCountDiff int  // see miscounted
}

// minRelistInterval bounds how often the stream is listed because somebody else has removed messages from it.
const minRelistInterval = 5 * time.Second

// Stored implements Server.
func (l *leader) Stored(m *queue.Message) {
	if l.q != nil && !l.m.isDisabled(ruleDetectTruncation) && l.notices.record(m.Mark(), l.q.State().Seen) {
		l.stop(errReplaced.Error())
		return
	}
	l.noticed = true
	l.trackerOrNoop().Stored(m)
	l.handleNotice(m)
}

func (l *leader) handleNotice(m *queue.Message) {
	if l.isStopped() || l.q == nil || l.listing {
		l.bufferedNotices = append(l.bufferedNotices, m)
		return
	}
	if l.hasGapBefore(m) {
		if !l.relisting {
			l.startListing() // some were not heard of
			l.bufferedNotices = append(l.bufferedNotices, m)
		}
		return
	}
	l.applyNotice(m)
	if l.isReady() {
		l.makeProgress()
	}
}

// hasGapBefore reports whether messages before a new one may have gone unheard.
func (l *leader) hasGapBefore(m *queue.Message) bool {
	return m.Seq > l.q.Known()+1 || l.notices.unverified && m.Seq > l.q.State().Seen.Seq
}

// applyNotice tells the queue of a message that leaves no gap behind the known ones.
func (l *leader) applyNotice(m *queue.Message) {
	l.warnIfInvalid(m.Line)
	now := l.w.Now()
	if m.Seq > l.q.Known() {
		l.notices.extendedAt = now
	}
	l.notices.markAdmitted(m.Seq)
	l.q.Stored(m.Line, m.Mark(), m.Plan)
	l.q.Admit(now, m)
	l.q.Sources().Scan(m.Seq, m.Mark(), &m.Source)
	l.lastNotice = m
}

// maxInvalidSubjects bounds how many subjects are warned of.
const maxInvalidSubjects = 100

// warnIfInvalid logs, once for each, a subject that nobody should publish to.
func (l *leader) warnIfInvalid(subject string) {
	a := queue.AddressOf(l.q.Definition(), subject)
	if !a.Odd || l.m.invalidSubjects[subject] || len(l.m.invalidSubjects) >= maxInvalidSubjects {
		return
	}
	l.m.invalidSubjects[subject] = true
	l.m.log.Warn("a job was published on a subject with an unknown level or a wrongly encoded tenant; the job is still delivered",
		"subject", subject, "level", a.Level, "key", a.Key)
}

// prefetch has messages read that will be needed soon.
func (l *leader) prefetch() {
	l.q.LimitReadAhead(l.share.Update(l.m.o.ReadAhead, l.q.ReadsAhead()))
	for _, r := range l.q.Reads() {
		if l.answerFromNotice(r) {
			continue
		}
		q := l.q
		l.w.Read(r, func(messages []*queue.Message, complete bool, err error) {
			if l.isStopped() || l.q != q {
				return
			}
			if heard := l.dropUnannounced(messages); len(heard) < len(messages) {
				messages, complete = heard, true // the read has passed all that is known
			}
			if err != nil || len(messages) == 0 && !complete {
				// A replica may be behind. What is asked for again is asked for after a moment.
				l.w.After(l.m.retryDelay(), l.unlessStopped(func() {
					l.q.Got(r, nil, false)
					l.makeProgress()
				}))
				return
			}
			for _, m := range messages {
				if m.Seq > l.q.State().Seen.Seq { // the next leader catches up only on what is newer
					l.admit(m)
				}
				l.warnIfSkipped(r, m)
			}
			l.q.Got(r, messages, complete)
			l.makeProgress()
		})
	}
}

// dropUnannounced leaves out the messages of a read that are newer than all known ones, unless their notices are evidently on the way.
func (l *leader) dropUnannounced(messages []*queue.Message) []*queue.Message {
	if l.notices.isFlowing(l.w.Now()) {
		return messages
	}
	newest := max(l.q.Known(), l.q.State().Seen.Seq)
	for len(messages) > 0 && messages[len(messages)-1].Seq > newest {
		messages = messages[:len(messages)-1]
	}
	return messages
}

// scheduleResume pumps again, behind the events that have arrived, after the queue has stopped early.
func (l *leader) scheduleResume() {
	if l.resuming {
		return
	}
	l.resuming = true
	l.w.After(0, func() {
		l.resuming = false
		l.makeProgress()
	})
}

// confirmMiscount reports whether two looks in a row have found the same difference between the stream and the leader's count.
func (l *leader) confirmMiscount(ends Ends) bool {
	before := l.lastCountDiff
	l.lastCountDiff = 0
	if !l.cleaning && ends.Last == l.q.Known() {
		l.lastCountDiff = int(ends.Messages) - l.q.Size()
	}
	return l.lastCountDiff != 0 && l.lastCountDiff == before
}

// warnIfSkipped logs, at most once a minute, that a search has found a message that the reads had passed.
func (l *leader) warnIfSkipped(r queue.Read, m *queue.Message) {
	if r.Sure && m.Seq <= r.Last && l.q.Waits(m.Seq) && l.w.Now().Sub(l.skipLoggedAt) > time.Minute {
		l.skipLoggedAt = l.w.Now()
		l.m.log.Warn("a read has skipped a job; it is delivered late", "seq", m.Seq)
	}
}

// admit shows the queue a message that was read, and that nobody may have heard of. It is to be called before anything is decided about it.
func (l *leader) admit(m *queue.Message) { l.q.Admit(l.w.Now(), m) }

// answerFromNotice answers a read of the message that was heard of last. Its headers say all that a decision needs, so that its content is read while
// the journal is written. It does so for one message at a time: of many, several are read together. A message that this agent has
// published may have come with its content.
func (l *leader) answerFromNotice(r queue.Read) bool {
	m := l.lastNotice
	if m == nil || l.awaitingContent != nil && m.Content == nil || r.Max != 1 || r.From != m.Seq || r.Filter == "" || !journal.Covers(r.Filter, m.Line) {
		return false
	}
	l.lastNotice = nil
	if m.Content == nil {
		l.readContent(m)
	}
	l.q.Got(r, []*queue.Message{m}, false)
	l.w.Soon(l.unlessStopped(l.makeProgress))
	return true
}

// readContent completes a message that the queue has already.
func (l *leader) readContent(m *queue.Message) {
	l.awaitingContent = m
	over := func(found []*queue.Message, _ bool, _ error) {
		if len(found) > 0 && found[0].Stored.Equal(m.Stored) { // else it is gone, or another one has its number
			m.Content = found[0].Content // also after the timeout: the message may still be waiting
		}
		if l.awaitingContent != m {
			return
		}
		waiting := l.afterContent
		l.awaitingContent, l.afterContent = nil, nil
		for _, f := range waiting {
			f()
		}
	}
	l.w.Read(queue.Read{From: m.Seq, Max: 1, Stored: m.Stored}, over)
	l.w.After(l.m.o.Patience/4, func() { over(nil, false, nil) })
}

// awaitContent calls then when the contents of messages are there. A message that could not be read goes back at once, with those
// behind it in the take, so that later takes do not overtake it. It is then read again.
func (l *leader) awaitContent(t *pendingTake, then func()) {
	if l.awaitingContent != nil && slices.ContainsFunc(t.taken, func(x queue.Taken) bool { return x.Message == l.awaitingContent }) {
		l.afterContent = append(l.afterContent, func() { l.awaitContent(t, then) })
		return
	}
	if i := slices.IndexFunc(t.taken, func(x queue.Taken) bool { return x.Content == nil }); i >= 0 {
		if l.phase == serving { // otherwise a beat tells the next leader
			l.returnUnused(t, t.taken[i:])
			l.w.Soon(l.makeProgress)
		}
		t.taken = t.taken[:i]
	}
	then()
}

// pollStream compares the known messages with the stream's first and last sequence, because a notice of a new message can be lost.
func (l *leader) pollStream() {
	if l.polling || l.listing {
		return
	}
	l.polling = true
	known := l.q.Known()
	l.w.Look(func(ends Ends, err error) {
		l.polling = false
		switch {
		case l.isStopped() || l.listing:
		case errors.Is(err, ErrNoStream):
			l.stop("the queue's stream does not exist")
		case err != nil || l.m.isDisabled(rulePoll):
		case ends.Last < known && !l.m.isDisabled(ruleDetectTruncation):
			l.stop("the NATS server has lost the end of the queue's stream")
		case l.awaitedSeq > l.q.Known() && !l.noticed: // notices that only lag reveal a gap by themselves
			l.awaitedSeq = 0
			l.startListing()
		case ends.First > l.q.State().Finished.Floor() && l.w.Now().Sub(l.listedAt) > time.Minute: // others have removed messages that waited
			l.startListing()
		case l.confirmMiscount(ends) && l.w.Now().Sub(l.listedAt) > minRelistInterval:
			l.startListing()
		case ends.Last > l.q.Known() && l.awaitedSeq == 0: // it may be on its way
			l.awaitedSeq, l.noticed = ends.Last, false
			l.w.After(l.m.o.Beat/10, l.unlessStopped(l.pollStream))
		default:
			l.awaitedSeq = 0
			l.ends = ends
		}
	})
}
