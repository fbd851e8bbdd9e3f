package groupcommit

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// busyWrites is the number of writes in flight above which the writer measures the server's disk.
	busyWrites = 4
	// sampleSize is the number of writes that are sent back to back for a measurement. The first of them waits at most
	// sampleWait for the others.
	sampleSize = 6
	sampleWait = 5 * time.Millisecond
	// measureInterval is how long a measurement stays valid. After a failed measurement, the backoff doubles from
	// firstPause up to measureInterval.
	measureInterval = time.Minute
	firstPause      = 50 * time.Millisecond
	// cautionTime is the longest time for which a writer limits its writes in flight while it waits for its first
	// measurement.
	cautionTime = 3 * wire.AnswerWait
)

// errNoSample fails a measurement for which too few writes arrived in time, or whose writes were not all stored.
var errNoSample = errors.New("groupcommit: no sample")

type phase int

const (
	idle      phase = iota
	gathering       // writes are held back for the sample
	measuring       // the sample is in flight, or its timestamps are being read
)

// sampler decides when to measure the server's sync time, and tracks the measurement in progress. For the zero value, a
// measurement is due immediately.
type sampler struct {
	phase       phase
	round       int // counts the gathering phases, so that an old timer is ignored
	next        time.Time
	pause       time.Duration // the backoff after the last failure
	cautionEnds time.Time     // see cautiousLocked
}

func (g *sampler) isDue(now time.Time) bool { return g.phase == idle && !now.Before(g.next) }

func (g *sampler) postpone(now time.Time) { g.next = now.Add(measureInterval) }

// finish ends a measurement and schedules the next one: after measureInterval if err is nil, and otherwise after a
// backoff.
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

// sampleLocked takes the next step in collecting a sample, which is a few writes that are sent back to back to measure
// the server's sync time. It returns a function to run outside the lock, which either starts a timer or sends the
// sample. It returns nil while it waits for more writes.
func (w *Writer) sampleLocked() func() {
	switch {
	// Before the first measurement, start to limit the writes in flight. If more than busyWrites are in flight already,
	// a limit would come too late.
	case !w.sizer.known && !w.cautiousLocked() && w.singles <= busyWrites:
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

// cautiousLocked reports whether the writer is limiting its writes in flight because it has not measured the server's
// disk yet. Without the limit, a burst could overload a slow disk before the first measurement ends. A measurement
// might never succeed, so the limit is also lifted after cautionTime or after a failed write.
func (w *Writer) cautiousLocked() bool {
	return !w.sizer.known && w.stream.Now().Before(w.sampler.cautionEnds)
}

// sendSample sends the writes in list back to back. If all are stored as new messages, it measures the server's sync
// time from their timestamps.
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
