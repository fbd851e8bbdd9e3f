package groupcommit

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

const (
	// busy is how many writes may be under way before the disk is of interest.
	busy = 4
	// sampleSize writes are sent back to back; the first one waits for the others no longer than sampleWait.
	sampleSize = 6
	sampleWait = 5 * time.Millisecond
	// measureEvery is how long a measurement holds. After one that failed, the pause doubles from firstPause up to that.
	measureEvery = time.Minute
	firstPause   = 50 * time.Millisecond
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

// gauge says when to measure. Its zero value wants to at once.
type gauge struct {
	phase       phase
	round       int // counts the gatherings, so that a timer knows its own
	next        time.Time
	pause       time.Duration // after the last failure
	cautionEnds time.Time     // see cautiousLocked
}

func (g *gauge) wanted(now time.Time) bool { return g.phase == idle && !now.Before(g.next) }

func (g *gauge) postpone(now time.Time) { g.next = now.Add(measureEvery) }

// over ends a measurement.
func (g *gauge) over(now time.Time, err error) {
	g.phase = idle
	if err == nil {
		g.pause = 0
		g.postpone(now)
		return
	}
	g.pause = min(max(2*g.pause, firstPause), measureEvery)
	g.next = now.Add(g.pause)
}

// sampleLocked returns the next step towards a sample, or nil while more writes are needed.
func (w *Writer) sampleLocked() func() {
	switch {
	case !w.pace.known && !w.cautiousLocked() && w.singles <= busy: // with more under way, the burst has already been let through
		w.gauge.cautionEnds, w.pace.quick = w.stream.Now().Add(cautionTime), 0
		release := func() { w.change(func() {}) }
		return func() { w.stream.After(cautionTime, release) }
	case len(w.waiting) >= sampleSize:
		list := w.takeLocked(sampleSize)
		w.singles += len(list)
		w.gauge.phase = measuring
		return func() { w.sendSample(list) }
	case w.gauge.phase == gathering:
		return nil
	}
	w.gauge.phase = gathering
	w.gauge.round++
	round := w.gauge.round
	giveUp := func() {
		if w.gauge.phase == gathering && w.gauge.round == round {
			w.gauge.over(w.stream.Now(), errNoSample)
		}
	}
	return func() { w.stream.After(sampleWait, func() { w.change(giveUp) }) }
}

// cautiousLocked reports whether writes are bounded although the disk has not been measured. A burst could otherwise swamp a slow disk
// before the first measurement is over. The caution ends after cautionTime or a failed write, because a measurement may never succeed.
func (w *Writer) cautiousLocked() bool {
	return !w.pace.known && w.stream.Now().Before(w.gauge.cautionEnds)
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
				w.measured(Disk{}, errNoSample)
			default:
				w.stream.Measure(seqs, size, w.measured)
			}
		})
	}
}

func (w *Writer) measured(d Disk, err error) {
	w.change(func() {
		w.gauge.over(w.stream.Now(), err)
		if err == nil {
			w.pace.measured(d)
		}
	})
}
