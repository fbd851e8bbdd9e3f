package replay

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// Options configures a replay: the number of workers, their load, and the queue's fair share settings.
type Options struct {
	Slots int // how many jobs can run at once; at least 1
	// Load is the fraction of the slots' time that the trace should need. Arrival times are scaled to produce it. It
	// must be above 0.
	Load  float64
	Share config.FairShare
}

// Result holds the fairness and wait times that a replay measured between the first and the last arrival.
type Result struct {
	// Misplaced is the fraction of worker time, from 0 to 1, that went to a different tenant than max-min fairness
	// would have chosen.
	Misplaced float64
	// P50 and P99 are percentiles of how long the jobs of light tenants waited. A tenant is light if its total work is
	// below the average tenant's.
	P50, P99 time.Duration
}

const (
	// windowJobs sets the length of the windows in which fairness is measured: each slot and each tenant can run this
	// many average jobs in one window. A tenant's surplus and deficit cancel out within a window. Slots cannot be
	// divided, so a much shorter window would count taking turns as unfair.
	windowJobs = 20
	// maxWork is the maximum sum of all job durations, in seconds. It keeps the simulated clock from overflowing.
	maxWork = 1e9
)

var (
	epoch  = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
	worker = journal.Delivery{Boot: "replay", Take: 1}
)

type tenant struct {
	subject string
	light   bool
}

// runningJob is a job that is running in the simulation. at is the time at which it will finish.
type runningJob struct {
	at  time.Duration
	seq uint64
}

// run holds the state of one simulation. A job's sequence number is its 1-based position in the trace.
type run struct {
	*Trace
	q       *queue.Queue
	now     time.Duration
	span    time.Duration
	review  time.Duration // when time alone could free a kept slot
	tenants []*tenant
	stored  int          // how many jobs have arrived
	running []runningJob // sorted by finish time
	waits   []time.Duration
	shares  *shareMeter
}

// Run simulates trace with the options in o, and returns its fairness and wait times. The trace must have at least one
// job.
func Run(trace *Trace, o Options) (Result, error) {
	r := &run{Trace: trace, shares: newShareMeter(trace.Tenants, o.Slots)}
	work, total := make([]float64, trace.Tenants), 0.0
	for _, j := range trace.Jobs {
		work[j.Tenant] += j.Duration
		total += j.Duration
	}
	if total == 0 || total/min(o.Load, 1) > maxWork {
		return Result{}, fmt.Errorf("replay: the total duration is %g seconds: expected more than 0 and at most %g", total, maxWork*min(o.Load, 1))
	}
	for i, w := range work {
		r.tenants = append(r.tenants, &tenant{subject: "p0.t" + strconv.Itoa(i), light: w < total/float64(len(work))})
	}
	r.span = duration(total / o.Load / float64(o.Slots))
	r.q = queue.New(config.Queue{Levels: 1, FairShare: o.Share}, journal.NewState(), epoch, nil)
	r.q.Begin(epoch, queue.NewListing(1, 0, nil))
	windowWork := windowJobs * float64(max(o.Slots, trace.Tenants)) * total / float64(len(trace.Jobs))
	window := duration(min(windowWork/float64(o.Slots), maxWork))
	for r.now < r.span {
		r.runUntil(min(r.now+window, r.span), o.Slots)
		r.shares.closeWindow(r.now)
	}
	return r.result(), nil
}

func duration(seconds float64) time.Duration {
	return max(time.Duration(seconds*float64(time.Second)), time.Microsecond)
}

// nextArrival returns the simulated time at which the next job is published, or the maximum duration if all jobs have
// arrived.
func (r *run) nextArrival() time.Duration {
	if r.stored == len(r.Jobs) {
		return math.MaxInt64
	}
	return r.arrival(r.Jobs[r.stored])
}

// arrival returns the simulated time at which j is published. The trace's arrival times are scaled to fill r.span.
func (r *run) arrival(j Job) time.Duration {
	first, last := r.Jobs[0].Arrival, r.Jobs[len(r.Jobs)-1].Arrival
	return time.Duration(float64(r.span) * (j.Arrival - first) / cmp.Or(last-first, 1))
}

// runUntil advances the simulation to the time end. It publishes and finishes jobs in time order, and starts waiting
// jobs whenever fewer than slots are running.
func (r *run) runUntil(end time.Duration, slots int) {
	for {
		next := r.nextArrival()
		if len(r.running) > 0 {
			next = min(next, r.running[0].at)
		}
		next = min(next, r.review)
		if r.now = min(next, end); next > end {
			return
		}
		now := epoch.Add(r.now)
		r.q.Due(now)
		r.q.ReportSlots(now, worker.Boot, queue.SlotReport{Slots: slots})
		for r.nextArrival() == r.now {
			r.publish(now)
		}
		for len(r.running) > 0 && r.running[0].at == r.now {
			seq := r.running[0].seq
			r.running = r.running[1:]
			r.shares.finish(r.now, r.Jobs[seq-1].Tenant)
			r.q.Settle(now, &queue.Settlement{Seq: seq, Delivery: worker, Result: queue.Ack})
		}
		for len(r.running) < slots && r.q.HasWork(now) {
			r.serveReads()
			for _, job := range r.q.Take(now, worker, 0, slots-len(r.running)) {
				r.start(job.Message.Seq)
			}
		}
		r.q.Effects()
		r.review = math.MaxInt64
		if r.q.KeepsSlots() {
			r.review = r.q.Due(now).Sub(epoch)
		}
	}
}

func (r *run) tenantOf(seq uint64) *tenant {
	return r.tenants[r.Jobs[seq-1].Tenant]
}

func (r *run) publish(now time.Time) {
	r.stored++
	t := r.tenantOf(uint64(r.stored))
	r.shares.arrive(r.now, r.Jobs[r.stored-1].Tenant)
	r.q.Stored(t.subject, journal.Mark{Seq: uint64(r.stored), At: now}, "")
}

// serveReads answers the queue's pending stream reads from the trace. It builds the messages on demand, because a
// message takes ten times the memory of a Job.
func (r *run) serveReads() {
	for _, read := range r.q.Reads() {
		var found []*queue.Message
		for i := int(read.From) - 1; i < r.stored && len(found) < read.Max; i++ {
			if subject := r.tenants[r.Jobs[i].Tenant].subject; journal.Covers(read.Filter, subject) {
				found = append(found, &queue.Message{Seq: uint64(i + 1), Stored: epoch.Add(r.arrival(r.Jobs[i])), Line: subject, Size: 1})
			}
		}
		r.q.Got(read, found, len(found) < read.Max)
	}
}

func (r *run) start(seq uint64) {
	r.shares.start(r.now, r.Jobs[seq-1].Tenant)
	r.recordWait(seq)
	e := runningJob{r.now + duration(r.Jobs[seq-1].Duration), seq}
	i, _ := slices.BinarySearchFunc(r.running, e, func(a, b runningJob) int { return cmp.Compare(a.at, b.at) })
	r.running = slices.Insert(r.running, i, e)
}

// recordWait records how long job seq has waited so far, if it belongs to a tenant with less work than the average.
func (r *run) recordWait(seq uint64) {
	if r.tenantOf(seq).light {
		r.waits = append(r.waits, r.now-r.arrival(r.Jobs[seq-1]))
	}
}

func (r *run) result() Result {
	for seq := uint64(1); seq <= uint64(r.stored); seq++ {
		if r.q.Waits(seq) { // still waiting, so count its wait so far
			r.recordWait(seq)
		}
	}
	result := Result{Misplaced: r.shares.misplaced / r.shares.worked}
	if n := len(r.waits); n > 0 {
		slices.Sort(r.waits)
		result.P50, result.P99 = r.waits[n/2], r.waits[n*99/100]
	}
	return result
}
