package leader

import (
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/internal/member/agentwide"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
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

	share         agentwide.ReadShare
	relisting     bool // a listing has failed, and the next try is scheduled
	resuming      bool // see scheduleResume
	lastCountDiff int  // see confirmMiscount
}

// minRelistInterval is the minimum time between two listings that are caused by a wrong message count, as when another
// client deletes messages from the stream.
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

// handleNotice passes the newly stored message m to the queue. During a listing or the recovery, it buffers m instead.
// If earlier notices were lost, it lists the stream again.
func (l *leader) handleNotice(m *queue.Message) {
	if l.isStopped() || l.q == nil || l.listing {
		l.bufferedNotices = append(l.bufferedNotices, m)
		return
	}
	if l.hasGapBefore(m) {
		if !l.relisting {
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

// hasGapBefore reports whether the leader may have missed the notices of messages that were stored before m.
func (l *leader) hasGapBefore(m *queue.Message) bool {
	return m.Seq > l.q.Known()+1 || l.notices.unverified && m.Seq > l.q.State().Seen.Seq
}

// applyNotice adds the new message m to the queue. The caller must have checked that no notice before m is missing.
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

// dropUnannounced returns messages without those that are newer than every message the leader knows. The server could
// have stored them after losing writes, and accepting them would hide that loss. Nothing is dropped if the notice of a
// new message has arrived within minRestartTime, because a server cannot restart in that time.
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

// confirmMiscount compares the stream's message count with the queue's, and remembers the difference. It reports
// whether two consecutive polls have found the same nonzero difference.
func (l *leader) confirmMiscount(ends Ends) bool {
	before := l.lastCountDiff
	l.lastCountDiff = 0
	if !l.cleaning && ends.Last == l.q.Known() {
		l.lastCountDiff = int(ends.Messages) - l.q.Size()
	}
	return l.lastCountDiff != 0 && l.lastCountDiff == before
}

// warnIfSkipped logs a warning if the verifying read r has found a waiting job m that earlier reads had skipped. It
// logs at most once a minute.
func (l *leader) warnIfSkipped(r queue.Read, m *queue.Message) {
	if r.Sure && m.Seq <= r.Last && l.q.Waits(m.Seq) && l.w.Now().Sub(l.skipLoggedAt) > time.Minute {
		l.skipLoggedAt = l.w.Now()
		l.m.log.Warn("a read has skipped a job; it is delivered late", "seq", m.Seq)
	}
}

// admit passes a message that was read from the stream to [queue.Queue.Admit]. The leader may never have received its
// notice, so call admit before making any decision about the message.
func (l *leader) admit(m *queue.Message) { l.q.Admit(l.w.Now(), m) }

// answerFromNotice answers the read r from the latest notice, if r asks for exactly that message, and reports whether
// it did. The notice has all headers that a decision needs, so the content can be read while the journal is written. A
// message that this agent published may already have its content.
//
// Only one such content read runs at a time, because batched reads are better when many messages arrive.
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

// readContent fetches the content of m, a message that the queue knows only from its notice. Takes that wait for the
// content are released when the read ends, or after a quarter of Options.Patience.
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

// awaitContent calls then once the jobs of the take t have their content. If a job's content could not be read, that
// job and the later ones in t return to the queue at once, so that later takes do not overtake it. The queue then reads
// it again.
func (l *leader) awaitContent(t *pendingTake, then func()) {
	if l.awaitingContent != nil && slices.ContainsFunc(t.taken, func(x queue.Taken) bool { return x.Message == l.awaitingContent }) {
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

// pollStream fetches the stream's bounds and message count, and compares them with the leader's view, because notices
// can be lost. It lists the stream again if they disagree, and ends the term if the stream is gone or has lost its
// newest messages.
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
