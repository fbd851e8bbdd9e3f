package groupcommit

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

const (
	// busyWrites is how many writes may be under way before the disk is of interest.
	busyWrites = 4
	// sampleSize writes are sent back to back; the first one waits for the others no longer than sampleWait.
	sampleSize = 6
	sampleWait = 5 * time.Millisecond
	// measureInterval is how long a measurement holds. After one that failed, the pause doubles from firstPause up to that.
	measureInterval = time.Minute
	firstPause      = 50 * time.Millisecond
	// cautionTime is how long a writer bounds its writes while it waits for its first measurement.
	cautionTime = 3 * wire.AnswerWait
)

// errNoSample ends a measurement whose writes did not come in time, or were not all stored.
var errNoSample = errors.New("groupcommit: no sample")

type phase int

const (
	idle      phase = iota
	gathering       // writes are held back for the sample
	measuring       // the sample is under way, or is being looked at
)

// sampler says when to measure. Its zero value wants to at once.
type sampler struct {
	phase       phase
	round       int // counts the gatherings, so that a timer knows its own
	next        time.Time
	pause       time.Duration // after the last failure
	cautionEnds time.Time     // see cautiousLocked
}

func (g *sampler) isDue(now time.Time) bool { return g.phase == idle && !now.Before(g.next) }

func (g *sampler) postpone(now time.Time) { g.next = now.Add(measureInterval) }

// finish ends a measurement.
func (g *sampler) finish(now time.Time, err error) {
	g.phase = idle
	if err == nil {
		g.pause = 0
		g.postpone(now)
		return
	}
	g.pause = min(max(2*g.pause, firstPause), measureInterval)
	g.next = now.Add(g.pause)
}

// sampleLocked returns the next step towards a sample, or nil while more writes are needed.
func (w *Writer) sampleLocked() func() {
	switch {
	case !w.sizer.known && !w.cautiousLocked() && w.singles <= busyWrites: // with more under way, the burst has already been let through
		w.sampler.cautionEnds, w.sizer.quick = w.stream.Now().Add(cautionTime), 0
		release := func() { w.updateAndSend(func() {}) }
		return func() { w.stream.After(cautionTime, release) }
	case len(w.waiting) >= sampleSize:
		list := w.takeLocked(sampleSize)
		w.singles += len(list)
		w.sampler.phase = measuring
		return func() { w.sendSample(list) }
	case w.sampler.phase == gathering:
		return nil
	}
	w.sampler.phase = gathering
	w.sampler.round++
	round := w.sampler.round
	giveUp := func() {
		if w.sampler.phase == gathering && w.sampler.round == round {
			w.sampler.finish(w.stream.Now(), errNoSample)
		}
	}
	return func() { w.stream.After(sampleWait, func() { w.updateAndSend(giveUp) }) }
}

// cautiousLocked reports whether writes are bounded although the disk has not been measured. A burst could otherwise swamp a slow disk
// before the first measurement is over. The caution ends after cautionTime or a failed write, because a measurement may never succeed.
func (w *Writer) cautiousLocked() bool {
	return !w.sizer.known && w.stream.Now().Before(w.sampler.cautionEnds)
}

func (w *Writer) sendSample(list []*write) {
	seqs, size := make([]uint64, len(list)), 0
	for _, x := range list {
		size = max(size, wire.Size(x.msg))
	}
	var answered atomic.Int32
	for i, x := range list {
		w.sendSingle(x, func(seq uint64) {
			seqs[i] = seq
			switch {
			case int(answered.Add(1)) < len(list):
			case slices.Contains(seqs, 0):
				w.finishMeasurement(Disk{}, errNoSample)
			default:
				w.stream.Measure(seqs, size, w.finishMeasurement)
			}
		})
	}
}

func (w *Writer) finishMeasurement(d Disk, err error) {
	w.updateAndSend(func() {
		w.sampler.finish(w.stream.Now(), err)
		if err == nil {
			w.sizer.recordMeasurement(d)
		}
	})
}
