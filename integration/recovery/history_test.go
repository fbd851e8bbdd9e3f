//go:build long

package recovery

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// A history is what apps of several agents saw of their queues: who had which message when, under which fence, and what became of it.
// All apps of a test write to one, so all times are of one clock: since the record began, 0 is never. A hand-over is noted after it was
// received, and its end after the handler has ended. Answers that did not arrive count as unknown: such an ack may have finished its
// message or not. checks_test.go judges the record, and proves that it can.
type history struct {
	start time.Time

	mu sync.Mutex
	r  record
}

// record is a whole history. Hands are in the order in which they were noted.
type record struct {
	Stored    []stored
	Handovers []handover
	Cuts      []cut
	Outages   []outage
}

// stored is a message that was confirmed to its publisher.
type stored struct{ Queue, ID string }

// A hand is one hand-over of one message to one app.
type handover struct {
	Queue, Lane string // what is ordered: the level, and with fair share the key
	Agent, App  string
	ID          string // unique in the record: the payload
	Seq, Fence  uint64
	Attempt     int

	Got    time.Duration // received by the app
	Ended  time.Duration // the handler, or the app; right after that the settlement is sent
	Result string        // what was asked for: ack, nack, reject; "" is nothing
	Status string        // what was answered; "" is nothing
	Told   time.Duration // the settlement was answered
	Lost   string        // why the app has it no more without having settled it
}

// A cut is a moment from which an agent is known to have no tenure although its apps may not know: its handlers count as ended then.
type cut struct {
	Agent string
	At    time.Duration
}

// An outage is a time in which agents may have been silent for so long that what was unfinished went to somebody else.
type outage struct{ From, To time.Duration }

func newHistory() *history { return &history{start: time.Now()} }

// now is the time since the record began.
func (l *history) now() time.Duration { return time.Since(l.start) }

// change writes to the record.
func (l *history) change(f func(r *record, now time.Duration)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(&l.r, l.now())
}

// stored notes what was confirmed to its publisher.
func (l *history) stored(queue string, ids ...string) {
	l.change(func(r *record, _ time.Duration) {
		for _, id := range ids {
			r.Stored = append(r.Stored, stored{queue, id})
		}
	})
}

// noteHandover notes a hand-over, now, and returns what notes its further fate.
func (l *history) noteHandover(h handover) (note func(func(h *handover, now time.Duration))) {
	i := 0
	l.change(func(r *record, now time.Duration) {
		h.Got = now
		i, r.Handovers = len(r.Handovers), append(r.Handovers, h)
	})
	return func(f func(h *handover, now time.Duration)) {
		l.change(func(r *record, now time.Duration) { f(&r.Handovers[i], now) })
	}
}

// cut notes that an agent has no tenure from a time on.
func (l *history) cut(agent string, at time.Duration) {
	l.change(func(r *record, _ time.Duration) { r.Cuts = append(r.Cuts, cut{agent, at}) })
}

// outage notes one that began at a time, and is over now.
func (l *history) outage(from time.Duration) {
	l.change(func(r *record, now time.Duration) { r.Outages = append(r.Outages, outage{from, now}) })
}

// record returns the record so far.
func (l *history) record() *record {
	l.mu.Lock()
	defer l.mu.Unlock()
	return &record{slices.Clone(l.r.Stored), slices.Clone(l.r.Handovers), slices.Clone(l.r.Cuts), slices.Clone(l.r.Outages)}
}

// handovers returns the hand-overs so far.
func (l *history) handovers() []handover { return l.record().Handovers }

// last is the latest hand-over so far.
func (l *history) last() handover {
	hands := l.handovers()
	return hands[len(hands)-1]
}

// of is the part of the record that is about one queue.
func (r *record) of(queue string) *record {
	return &record{
		slices.DeleteFunc(slices.Clone(r.Stored), func(m stored) bool { return m.Queue != queue }),
		slices.DeleteFunc(slices.Clone(r.Handovers), func(h handover) bool { return h.Queue != queue }), r.Cuts, r.Outages,
	}
}

// silence is the longest time between from and to in which nobody got anything.
func (r *record) silence(from, to time.Duration) (longest time.Duration) {
	at := from
	for _, h := range r.Handovers {
		if h.Got > from && h.Got < to {
			longest, at = max(longest, h.Got-at), h.Got
		}
	}
	return max(longest, to-at)
}

// String names a hand-over in what checks found.
func (h *handover) String() string {
	return fmt.Sprintf("%s (%s, attempt %d, fence %d, at %s/%s, %v)", h.ID, h.Queue, h.Attempt, h.Fence, h.Agent, h.App, h.Got.Round(time.Millisecond))
}

func (h *handover) outcome() string {
	switch {
	case h.Status != "":
		return h.Result + "ed: " + h.Status
	case h.Result != "":
		return h.Result + "ed without an answer"
	}
	return "still being handled"
}

// acked reports whether the message may be finished by this hand-over, and whether that is certain.
func (h *handover) acked() (maybe, certain bool) {
	if h.Result != "ack" {
		return false, false
	}
	switch h.Status {
	case "ok":
		return true, true
	case "", "unavailable", "unknown", "already_settled", "lease_lost": // one that was under way when the lease ended may have been carried out
		return true, false
	}
	return false, false
}

// mayRepeat reports whether there is a reason for the message to come again.
func (h *handover) mayRepeat() bool {
	_, certain := h.acked()
	return !certain && (h.Result != "" || h.Lost != "")
}
