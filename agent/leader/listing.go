package leader

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// noticeStep is how many of the notices that waited for a listing are taken in before other events get their turn.
	noticeStep = 1024
	// A listing looks so often, so far apart, whether the removal under way has ended. If it has not, the counts are too high
	// until look notices.
	removalPolls = 100
	removalPoll  = 5 * time.Millisecond
)

// list lists the waiting messages anew. Nothing is handed out or removed meanwhile.
func (l *leader) list() {
	if l.listing {
		return
	}
	l.listing, l.listed = true, l.w.Now()
	l.askForListing(removalPolls)
}

func (l *leader) askForListing(polls int) {
	if l.cleaning && polls > 0 {
		l.w.After(removalPoll, l.unless(func() { l.askForListing(polls - 1) }))
		return
	}
	l.w.List(func(list *Listing, err error) {
		switch {
		case l.stopped():
		case errors.Is(err, ErrNoStream):
			l.stop("the queue's stream does not exist")
		case errors.Is(err, ErrForbidden):
			l.giveUp(err.Error())
		case err != nil:
			l.listingFailed()
		default:
			l.prepareListing(list)
		}
	})
}

// listingFailed tries again after a pause. The last listing serves meanwhile; without one, nothing is handed out, because
// new messages would overtake those that are not known.
func (l *leader) listingFailed() {
	l.noted = nil // the next listing has them
	if !l.ready() || !l.q.HasListing() {
		l.w.After(l.m.pause(), l.unless(func() { l.askForListing(removalPolls) }))
		return
	}
	l.listing, l.relisting = false, true
	l.w.After(l.m.pause(), l.unless(func() {
		l.relisting = false
		l.list()
	}))
	l.pump()
}

// prepareListing does what needs no queue beside the member's goroutine.
func (l *leader) prepareListing(list *Listing) {
	var prepared *queue.Listing
	var odd []string
	def := *l.q.Definition()
	l.m.aside(func() {
		prepared = queue.NewListing(list.First, list.Last, list.Lines)
		for _, subject := range prepared.Subjects() {
			if len(odd) < oddSubjects && queue.AddressOf(&def, subject).Odd {
				odd = append(odd, subject)
			}
		}
	}, l.unless(func() {
		for _, subject := range odd {
			l.warnOf(subject)
		}
		l.ends = list.Ends
		l.takeListing(prepared)
	}))
}

// takeListing takes in a listing, and lets other events have their turn between its steps.
func (l *leader) takeListing(list *queue.Listing) {
	if l.q.TakeIn(l.w.Now(), list) {
		l.checkListing()
		l.takeNoted(len(l.noted))
		return
	}
	if l.ready() {
		l.commit(nil)
	}
	l.w.After(0, l.unless(func() { l.takeListing(list) }))
}

// takeNoted takes in the notices that have waited for the listing, of which there were so many after the last step. Each step takes
// more than have come since, so that a flood of publishes cannot keep it from ending.
func (l *leader) takeNoted(before int) {
	for len(l.noted) > max(before-noticeStep, 0) {
		m := l.noted[0]
		if !l.q.HasListing() || l.gapBefore(m) { // the definition has changed, or some were not heard of
			l.listing = false
			l.list()
			return
		}
		l.noted[0], l.noted = nil, l.noted[1:]
		l.count(m)
	}
	if left := len(l.noted); left > 0 {
		l.q.Due(l.w.Now())
		l.w.After(0, l.unless(func() { l.takeNoted(left) }))
		return
	}
	l.listing, l.noted = false, nil
	if !l.ready() {
		l.start()
	}
	l.pump()
}
