package leader

import (
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// reader holds the leader's state for listing, polling and reading the queue's stream.
type reader struct {
	skipLoggedAt    time.Time // when a skipped message was last logged
	ends            Ends
	notices         noticeTracker
	polling         bool   // a request of pollStream is in flight
	awaitedSeq      uint64 // the stream's last sequence at the last poll, if its notice was missing
	noticed         bool   // a notice has arrived since awaitedSeq was set
	listing         bool
	listedAt        time.Time        // when the latest listing started
	bufferedNotices []*queue.Message // arrived during a listing or the recovery
	pendingVersions []pendingVersion // replace requests that arrived before their notices

	lastNotice      *queue.Message // from the latest notice; nil once it has answered a read
	awaitingContent *queue.Message // passed to the queue while its content is being read
	afterContent    []func()       // called when that read ends
	contentTaker    string         // the agent process whose takes wait in afterContent

	share         ReadShare
	relisting     bool // a listing has failed, and the next try is scheduled
	resuming      bool // see scheduleResume
	lastCountDiff int  // see confirmMiscount
}

// minRelistInterval is the minimum time between two listings that are caused by a wrong message count, as when another
// client deletes messages from the stream.
const minRelistInterval = 5 * time.Second

// Stored handles the notification that a message was stored in the queue's stream; see [Server]. It passes the message
// to the [Tracker] and to the queue. If the notification shows that the stream is reusing sequences, the leader stops
// instead.
func (l *leader) Stored(m *queue.Message) {
	if l.q != nil && !l.m.isDisabled(ruleDetectTruncation) && l.notices.record(m.Mark(), l.q.State().Seen) {
		l.stop(errReplaced.Error())
		return
	}
	l.noticed = true
	l.trackerOrNoop().Stored(m)
	l.handleNotice(m)
}

// handleNotice passes a newly stored message to the queue. While the leader is recovering, or is loading the stream's
// message counts, it buffers the message instead. If the notifications of earlier messages were lost, it fetches the
// stream's counts again.
func (l *leader) handleNotice(m *queue.Message) {
	if l.isStopped() || l.q == nil || l.awaitsListing() {
		l.bufferedNotices = append(l.bufferedNotices, m)
		return
	}
	if l.hasGapBefore(m) {
		if !l.relisting || l.listing {
			l.startListing() // some notices were lost
			l.bufferedNotices = append(l.bufferedNotices, m)
		}
		return
	}
	l.applyNotice(m)
	if l.isReady() {
		l.makeProgress()
	}
}

// hasGapBefore reports whether the leader might have missed the notification of a message that was stored before m.
func (l *leader) hasGapBefore(m *queue.Message) bool {
	return m.Seq > l.q.Known()+1 || l.notices.unverified && m.Seq > l.q.State().Seen.Seq
}

// applyNotice adds a newly stored message to the queue. The caller must have checked that the leader has missed no
// notification of an earlier message.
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

// maxInvalidSubjects limits how many different invalid subjects a member logs a warning for.
const maxInvalidSubjects = 100

// warnIfInvalid logs a warning if subject has an unknown level or a wrongly encoded tenant. It warns once per subject.
func (l *leader) warnIfInvalid(subject string) {
	a := queue.AddressOf(l.q.Definition(), subject)
	if !a.Odd || l.m.invalidSubjects[subject] || len(l.m.invalidSubjects) >= maxInvalidSubjects {
		return
	}
	l.m.invalidSubjects[subject] = true
	l.m.log.Warn("a job was published on a subject with an unknown level or a wrongly encoded tenant; the job is still delivered",
		"subject", subject, "level", a.Level, "key", a.Key)
}

// prefetch starts the stream reads that the queue requests, and passes each result to the queue.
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
				messages, complete = heard, true // the read has covered all known messages
			}
			if err != nil || len(messages) == 0 && !complete {
				// A replica may be lagging. Report the failure after a delay, because the queue then repeats the read
				// at once.
				l.w.After(l.m.retryDelay(), l.unlessStopped(func() {
					l.q.Got(r, nil, false)
					l.makeProgress()
				}))
				return
			}
			for _, m := range messages {
				if m.Seq > l.q.State().Seen.Seq { // the next leader only catches up on messages after Seen
					l.admit(m)
				}
				l.warnIfSkipped(r, m)
			}
			l.q.Got(r, messages, complete)
			l.makeProgress()
		})
	}
}

// dropUnannounced filters the result of a read: it drops the messages that are newer than any that the leader knows of.
// The server could have stored them after restarting and losing writes, and accepting them would hide that loss.
//
// Nothing is dropped if a notification of a new message has arrived within the last minRestartTime, because a server
// cannot restart so quickly. The exception is during a listing, whose counts such a message would make wrong.
func (l *leader) dropUnannounced(messages []*queue.Message) []*queue.Message {
	if l.notices.isFlowing(l.w.Now()) && !l.listing {
		return messages
	}
	newest := max(l.q.Known(), l.q.State().Seen.Seq)
	for len(messages) > 0 && messages[len(messages)-1].Seq > newest {
		messages = messages[:len(messages)-1]
	}
	return messages
}

// scheduleResume schedules makeProgress to run after the events that are already waiting. The queue asks for that when
// it has interrupted a long piece of work.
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

// confirmMiscount reports whether the queue's message count is really wrong. It compares that count with the stream's,
// and remembers the difference for the next call. It returns true only if two consecutive calls have found the same
// nonzero difference.
func (l *leader) confirmMiscount(ends Ends) bool {
	before := l.lastCountDiff
	l.lastCountDiff = 0
	if !l.cleaning && ends.Last == l.q.Known() {
		l.lastCountDiff = int(ends.Messages) - l.q.Size()
	}
	return l.lastCountDiff != 0 && l.lastCountDiff == before
}

// warnIfSkipped logs a warning if a waiting job was skipped by earlier reads, and was only found by a verifying read
// from the NATS server that leads the stream. It logs at most once a minute.
func (l *leader) warnIfSkipped(r queue.Read, m *queue.Message) {
	if r.Sure && m.Seq <= r.Last && l.q.Waits(m.Seq) && l.w.Now().Sub(l.skipLoggedAt) > time.Minute {
		l.skipLoggedAt = l.w.Now()
		l.m.log.Warn("a read has skipped a job; it is delivered late", "seq", m.Seq)
	}
}

// admit passes a message that was read from the stream to [queue.Queue.Admit], which discards it if it must never run.
// Call admit before making any decision about such a message. The leader might have missed the message's notification,
// in which case the queue has not checked the message yet.
func (l *leader) admit(m *queue.Message) { l.q.Admit(l.w.Now(), m) }

// answerFromNotice speeds up a read that asks for exactly the message that the leader was last notified of. It answers
// the read from that notification, and reports whether it did.
//
// The notification has all the headers that scheduling needs, so the message's content can be fetched while the journal
// is being written. If this agent published the message, the content might already be present. Only one such fetch runs
// at a time, because batched reads are better when many messages arrive.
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

// readContent fetches the content of a message for which the queue has only the headers from its notification. Requests
// for jobs that are waiting for this content continue when the read ends, or after a quarter of Options.Patience at the
// latest.
func (l *leader) readContent(m *queue.Message) {
	l.awaitingContent = m
	over := func(found []*queue.Message, _ bool, _ error) {
		if len(found) > 0 && found[0].Stored.Equal(m.Stored) { // otherwise it was removed, or its sequence was reused
			m.Content = found[0].Content // useful even after the timeout: the job may still be waiting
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

// awaitContent waits until the content of every job assigned to the given request has been read, and then calls the
// callback.
//
// If a job's content could not be read, that job and the ones after it are removed from the request. They are requeued
// at once, so that jobs for later requests do not overtake them. The queue then reads the job again.
func (l *leader) awaitContent(t *pendingTake, then func()) {
	isBehind := len(t.taken) > 0 && len(l.afterContent) > 0 && l.contentTaker == t.incarnation // an agent's takes can overlap
	if isBehind || l.awaitingContent != nil && slices.ContainsFunc(t.taken, func(x queue.Taken) bool { return x.Message == l.awaitingContent }) {
		l.contentTaker = t.incarnation
		l.afterContent = append(l.afterContent, func() { l.awaitContent(t, then) })
		return
	}
	if i := slices.IndexFunc(t.taken, func(x queue.Taken) bool { return x.Content == nil }); i >= 0 {
		if l.phase == serving { // otherwise the next leader finds out from a heartbeat
			l.returnUnused(t, t.taken[i:])
			l.w.Soon(l.makeProgress)
		}
		t.taken = t.taken[:i]
	}
	then()
}

// pollStream checks the leader's view of the stream, because notifications of new messages can be lost. It fetches the
// stream's bounds and total message count. If they disagree with the leader's view, it reloads the counts of all
// subjects. If the stream is gone or has lost its newest messages, the leader steps down.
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
		case l.awaitedSeq > l.q.Known() && !l.noticed: // if notices are arriving, they reveal any gap themselves
			l.awaitedSeq = 0
			l.startListing()
		// Another client has removed waiting messages.
		case ends.First > l.q.State().Finished.Floor() && l.w.Now().Sub(l.listedAt) > time.Minute:
			l.startListing()
		case l.confirmMiscount(ends) && l.w.Now().Sub(l.listedAt) > minRelistInterval:
			l.startListing()
		case ends.Last > l.q.Known() && l.awaitedSeq == 0: // the notice may still be on its way
			l.awaitedSeq, l.noticed = ends.Last, false
			l.w.After(l.m.o.Beat/10, l.unlessStopped(l.pollStream))
		default:
			l.awaitedSeq = 0
			l.ends = ends
		}
	})
}

// kindsPerTick limits the reads of learnKinds in one heartbeat interval.
const kindsPerTick = 16

// learnKinds reads running jobs whose kinds the slow start needs. The journal does not have them.
func (l *leader) learnKinds() {
	for _, seq := range l.q.UnknownKinds(kindsPerTick) {
		l.w.Read(queue.Read{From: seq, Max: 1}, func(messages []*queue.Message, _ bool, err error) {
			if l.isStopped() || err != nil {
				return // the next tick tries again
			}
			kind := "" // the message of a cancelled job may be gone
			if len(messages) > 0 && messages[0].Seq == seq {
				kind = messages[0].Kind
			}
			l.q.LearnKind(seq, kind)
		})
	}
}
