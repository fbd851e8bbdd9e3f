package leader

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// noticesPerStep is how far one step reduces the buffer of notices after a listing, before other events get a turn.
	noticesPerStep = 1024
	// Before a listing, the leader waits for a running cleanup to end. It checks up to maxCleanupPolls times, at
	// cleanupPollInterval. If the cleanup takes longer, the listing's counts are too high until pollStream detects
	// that.
	maxCleanupPolls     = 100
	cleanupPollInterval = 5 * time.Millisecond
)

// startListing rebuilds the queue's view of the backlog from the stream's message counts by subject. Until that is
// done, the leader delivers no jobs, starts no cleanup, and buffers the notices of new messages.
func (l *leader) startListing() {
	if l.listing {
		return
	}
	l.listing, l.listedAt = true, l.w.Now()
	l.requestListing(maxCleanupPolls)
}

// requestListing asks JetStream for the message counts by subject. While a cleanup is running, it first waits for up to
// polls intervals.
func (l *leader) requestListing(polls int) {
	if l.cleaning && polls > 0 {
		l.w.After(cleanupPollInterval, l.unlessStopped(func() { l.requestListing(polls - 1) }))
		return
	}
	l.w.List(func(list *Listing, err error) {
		switch {
		case l.isStopped():
		case errors.Is(err, ErrNoStream):
			l.stop("the queue's stream does not exist")
		case errors.Is(err, ErrForbidden):
			l.giveUp(err.Error())
		case err != nil:
			l.retryListing()
		default:
			l.prepareListing(list)
		}
	})
}

// retryListing schedules another attempt after a failed listing. Meanwhile the leader serves from the previous listing.
// If there is none, it delivers nothing, because new jobs would overtake the jobs that it does not know about.
func (l *leader) retryListing() {
	l.bufferedNotices = nil // the next listing includes these messages
	if !l.isReady() || !l.q.HasListing() {
		l.w.After(l.m.retryDelay(), l.unlessStopped(func() { l.requestListing(maxCleanupPolls) }))
		return
	}
	l.listing, l.relisting = false, true
	l.w.After(l.m.retryDelay(), l.unlessStopped(func() {
		l.relisting = false
		l.startListing()
	}))
	l.makeProgress()
}

// prepareListing converts list into the queue's format on a background goroutine, and then applies it. The conversion
// does not touch the queue, so it can run while the leader handles other events.
func (l *leader) prepareListing(list *Listing) {
	var prepared *queue.Listing
	var invalid []string
	def := *l.q.Definition()
	l.m.runInBackground(func() {
		prepared = queue.NewListing(list.First, list.Last, list.Lines)
		for _, subject := range prepared.Subjects() {
			if len(invalid) < maxInvalidSubjects && queue.AddressOf(&def, subject).Odd {
				invalid = append(invalid, subject)
			}
		}
	}, l.unlessStopped(func() {
		for _, subject := range invalid {
			l.warnIfInvalid(subject)
		}
		l.ends = list.Ends
		l.applyListing(prepared)
	}))
}

// applyListing passes list to the queue in steps, and lets other events run between the steps. It then applies the
// buffered notices.
func (l *leader) applyListing(list *queue.Listing) {
	if l.q.TakeIn(l.w.Now(), list) {
		l.checkListing()
		l.applyBufferedNotices(len(l.bufferedNotices))
		return
	}
	if l.isReady() {
		l.commit(nil)
	}
	l.w.After(0, l.unlessStopped(func() { l.applyListing(list) }))
}

// applyBufferedNotices passes the notices that arrived during a listing to the queue, in steps, and then ends the
// listing. before is the buffer's length after the previous step. Each step shrinks the buffer to noticesPerStep below
// that length, so the work ends however fast new notices arrive.
func (l *leader) applyBufferedNotices(before int) {
	for len(l.bufferedNotices) > max(before-noticesPerStep, 0) {
		m := l.bufferedNotices[0]
		if !l.q.HasListing() || l.hasGapBefore(m) { // the definition has changed, or notices were lost
			l.listing = false
			l.startListing()
			return
		}
		l.bufferedNotices[0], l.bufferedNotices = nil, l.bufferedNotices[1:]
		l.applyNotice(m)
	}
	if left := len(l.bufferedNotices); left > 0 {
		l.q.Due(l.w.Now())
		l.w.After(0, l.unlessStopped(func() { l.applyBufferedNotices(left) }))
		return
	}
	l.listing, l.bufferedNotices = false, nil
	if !l.isReady() {
		l.startServing()
	}
	l.makeProgress()
}
