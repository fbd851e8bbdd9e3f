package leader

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// noticesPerStep is how many of the notices that waited for a listing are taken in before other events get their turn.
	noticesPerStep = 1024
	// A listing looks so often, so far apart, whether the removal under way has ended. If it has not, the counts are too high
	// until look notices.
	maxCleanupPolls     = 100
	cleanupPollInterval = 5 * time.Millisecond
)

// startListing lists the waiting messages anew. Nothing is handed out or removed meanwhile.
func (l *leader) startListing() {
	if l.listing {
		return
	}
	l.listing, l.listedAt = true, l.w.Now()
	l.requestListing(maxCleanupPolls)
}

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

// retryListing tries again after a pause. The last listing serves meanwhile; without one, nothing is handed out, because
// new messages would overtake those that are not known.
func (l *leader) retryListing() {
	l.bufferedNotices = nil // the next listing has them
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

// prepareListing does what needs no queue beside the member's goroutine.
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

// applyListing takes in a listing, and lets other events have their turn between its steps.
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

// applyBufferedNotices takes in the notices that have waited for the listing, of which there were so many after the last step. Each step takes
// more than have come since, so that a flood of publishes cannot keep it from ending.
func (l *leader) applyBufferedNotices(before int) {
	for len(l.bufferedNotices) > max(before-noticesPerStep, 0) {
		m := l.bufferedNotices[0]
		if !l.q.HasListing() || l.hasGapBefore(m) { // the definition has changed, or some were not heard of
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
