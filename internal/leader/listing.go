package leader

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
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

// startListing rebuilds the queue's view of the backlog from a listing, which is the stream's count of messages on each
// subject. Until the rebuild is done, the leader starts no cleanup. It also delivers no jobs and buffers the notifications
// of new messages, unless it has listed the upper levels first.
func (l *leader) startListing() {
	if l.listing {
		return
	}
	l.listing, l.listedAt = true, l.w.Now()
	l.requestListing(maxCleanupPolls)
}

// requestListing asks JetStream for the number of messages on each subject. If a cleanup is running, requestListing
// first waits for it to end. The argument limits how many times it waits for cleanupPollInterval.
func (l *leader) requestListing(polls int) {
	if l.cleaning && polls > 0 {
		l.w.After(cleanupPollInterval, l.unlessStopped(func() { l.requestListing(polls - 1) }))
		return
	}
	filters := l.q.UpperFilters()
	if len(filters) == 0 || l.q.HasUpperListing() {
		l.requestCompleteListing()
		return
	}
	l.w.ListUpper(filters, func(list *Listing, levels int) {
		switch {
		case l.isStopped():
		case levels == 0:
			l.requestCompleteListing()
		default:
			l.prepareListing(list, filters[:levels], l.serveUpperLevels)
		}
	})
}

// awaitsListing reports whether a listing keeps the leader from delivering any job.
func (l *leader) awaitsListing() bool {
	return l.listing && (!l.q.HasUpperListing() || len(l.bufferedNotices) > 0)
}

// serveUpperLevels starts to deliver the jobs of the upper levels, and requests the complete listing.
func (l *leader) serveUpperLevels() {
	l.applyBufferedNotices(len(l.bufferedNotices), func() {
		if !l.awaitsListing() {
			l.resumeServing()
		}
		l.requestCompleteListing()
	})
}

func (l *leader) requestCompleteListing() {
	l.w.List(func(list *Listing, err error) {
		switch {
		case l.isStopped():
		case errors.Is(err, ErrNoStream):
			l.stop("the queue's stream does not exist")
		case errors.Is(err, ErrForbidden):
			l.giveUp(err.Error())
		case err != nil && l.q.HasUpperListing() && l.failures.duration(listingStream, l.w.Now()) > recoveryLimit*l.m.o.Patience:
			l.giveUp("the leader could not list the queue's lower priority levels in time")
		case err != nil:
			l.retryListing()
		default:
			l.prepareListing(list, nil, l.finishListing)
		}
	})
}

// retryListing schedules another attempt after the request for the stream's message counts has failed. Meanwhile the
// leader delivers jobs based on its previous counts. If it has no previous counts, it delivers nothing, because new
// jobs would overtake the jobs that it does not know about.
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

// prepareListing converts the stream's message counts into the queue's format on a background goroutine, and then loads
// them into the queue. The conversion does not touch the queue, so it can run while the leader handles other events.
// upper is nil for a complete listing. The callback runs when the counts are loaded.
func (l *leader) prepareListing(list *Listing, upper [][]string, then func()) {
	var prepared *queue.Listing
	var invalid []string
	def := *l.q.Definition()
	l.m.runInBackground(func() {
		prepared = queue.NewListing(list.First, list.Last, list.Lines)
		prepared.LimitTo(upper)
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
		l.applyListing(prepared, then)
	}))
}

// applyListing loads the stream's message counts into the queue in steps, and lets other events run between the steps.
func (l *leader) applyListing(list *queue.Listing, then func()) {
	if l.q.TakeIn(l.w.Now(), list) {
		then()
		return
	}
	if l.isReady() {
		l.commit(nil)
	}
	l.w.After(0, l.unlessStopped(func() { l.applyListing(list, then) }))
}

// finishListing resumes normal work after the complete listing was loaded. It lists the stream again if the definition has
// changed meanwhile, or if notices were lost.
func (l *leader) finishListing() {
	l.checkListing()
	l.applyBufferedNotices(len(l.bufferedNotices), func() {
		l.listing = false
		if len(l.bufferedNotices) > 0 {
			l.startListing()
			return
		}
		l.bufferedNotices = nil
		l.resumeServing()
	})
}

func (l *leader) resumeServing() {
	if !l.isReady() {
		l.startServing()
	}
	l.makeProgress()
}

// applyBufferedNotices passes the queue the notifications of new messages that arrived while the stream's message
// counts were being loaded. It calls the callback when none is left, or when the rest needs another listing.
//
// It works in steps, and its first argument is the buffer's length after the previous step. Each step leaves the buffer
// shorter than that by noticesPerStep, so the work ends however fast new notifications arrive.
func (l *leader) applyBufferedNotices(before int, then func()) {
	for len(l.bufferedNotices) > max(before-noticesPerStep, 0) {
		m := l.bufferedNotices[0]
		if !l.q.HasListing() && !l.q.HasUpperListing() || l.hasGapBefore(m) { // the definition has changed, or notices were lost
			then()
			return
		}
		l.bufferedNotices[0], l.bufferedNotices = nil, l.bufferedNotices[1:]
		l.applyNotice(m)
	}
	if left := len(l.bufferedNotices); left > 0 {
		l.q.Due(l.w.Now())
		l.w.After(0, l.unlessStopped(func() { l.applyBufferedNotices(left, then) }))
		return
	}
	then()
}
