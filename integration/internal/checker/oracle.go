package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
)

// A job collects everything that the history shows about one job that the queue accepted, or might have accepted.
type job struct {
	message
	origin    *call    // the publish or retry call that created the job
	publish   *publish // the original publish, even for a retried dead letter
	parent    *job     // the dead letter that was retried to create the job
	restarted bool     // that retry dropped the dead letter's steps
	// certain is true if the response to the origin call confirmed that the job was stored.
	certain bool
	// promised is true if a response has confirmed the event or the tick that creates the job. Such a job is not
	// certain, but it must be delivered.
	promised bool
	schedule *scheduleRef // the schedule that published the job, if any
	seq      uint64
	handle   string
	// exclusive is true if the job keeps its position among the lines of its batch that have the same id. It takes
	// effect after the earlier lines and before the later ones.
	exclusive bool

	deliveries   []*delivery // sorted by the end time of their pulls
	observations []observation
	ends         []endEvidence
}

func (j *job) String() string {
	if j.parent != nil {
		return j.parent.String() + "'"
	}
	if j.tick {
		return j.name + " (" + j.id + ")"
	}
	return j.name
}

// An observation is one appearance of a job in the response to a read.
type observation struct {
	*read
	shown api.Job
}

// A finding is a violation of a promise, as a rule or a session reports it.
type finding struct {
	promise, text string
	jobs          []*job // the jobs whose calls go into the trace; empty means all calls
	at            moment
}

// An oracle groups the calls of a history by job, and checks them against the rules.
type oracle struct {
	*history
	jobs     []*job
	findings []finding
}

func newOracle(h *history) *oracle {
	o := &oracle{history: h}
	o.addPublished()
	o.addTicks()
	o.addDeliveries()
	o.addObservations()
	o.addEnds()
	return o
}

// report records a violation of the promise. The job j is optional. The violation's trace covers j and any jobs among
// the format arguments.
func (o *oracle) report(promise string, at moment, j *job, format string, args ...any) {
	f := finding{promise: promise, at: at, text: fmt.Sprintf(format, args...)}
	if j != nil {
		f.text, f.jobs = j.String()+" "+f.text, []*job{j}
	}
	for _, arg := range args {
		switch other := arg.(type) {
		case *job:
			f.jobs = append(f.jobs, other)
		case []*job:
			f.jobs = append(f.jobs, other...)
		}
	}
	o.findings = append(o.findings, f)
}

func (o *oracle) find(wanted func(*job) bool) *job {
	if i := slices.IndexFunc(o.jobs, wanted); i >= 0 {
		return o.jobs[i]
	}
	return nil
}

func (o *oracle) bySeq(seq uint64) *job {
	return o.find(func(j *job) bool { return seq != 0 && j.seq == seq })
}

// addPublished adds a job for each publish that might have been stored.
func (o *oracle) addPublished() {
	for _, p := range o.publishes {
		// An agent that retries its own write can be told that the write is a duplicate, although the first try stored
		// the job.
		if p.outcome == refused || p.duplicate && o.isSingleTry(p.call) {
			continue
		}
		stored := p.outcome == confirmed && !p.duplicate
		j := &job{message: p.message, origin: p.call, publish: p, certain: stored && !p.event, promised: stored && p.event}
		j.exclusive = j.replace || j.wantsUnique()
		if j.certain {
			if other := o.bySeq(p.seq); other != nil {
				o.report(promiseStored, p.to, j, "got the sequence of %v", other)
			}
			j.seq, j.handle = p.seq, p.handle
		}
		o.jobs = append(o.jobs, j)
	}
}

// addRetried adds a job for each retry of the dead letter that succeeded or might have succeeded.
func (o *oracle) addRetried(dead *job) {
	for _, r := range o.retries {
		if r.dead != dead.seq || r.outcome == refused && o.isSingleTry(r.call) || o.bySeq(r.seq) != nil {
			continue
		}
		m := dead.message
		m.delay, m.maxWait, m.replace, m.plan = 0, 0, false, ""
		o.jobs = append(o.jobs, &job{message: m, origin: r.call, publish: dead.publish, parent: dead, restarted: r.restart, certain: r.outcome == confirmed, seq: r.seq})
	}
}

// addDeliveries attaches each delivery to its job. It reports deliveries that belong to no job, or that differ from the
// published message.
func (o *oracle) addDeliveries() {
	pulls := slices.SortedStableFunc(slices.Values(o.pulls), func(a, b *pull) int { return cmp.Compare(a.to, b.to) })
	for _, p := range pulls {
		p.taken = p.span
		for _, other := range pulls {
			if other.agent == p.agent && other.requestSpan().overlaps(p.span) {
				p.taken.from = min(p.taken.from, other.from)
			}
		}
		for _, d := range p.deliveries {
			name := strings.TrimRight(string(d.Payload()), ".")
			j := cmp.Or(o.bySeq(d.Seq), o.find(func(j *job) bool { return j.name == name && j.seq == 0 && (!j.tick || j.id == d.ID) }))
			switch {
			case j == nil:
				o.report(promiseStored, p.to, o.find(func(j *job) bool { return j.name == name }), "delivery %d of %s belongs to no accepted publish or retry", d.Seq, name)
				continue
			case string(d.Payload()) != j.payload() || d.Key != j.key || d.ID != j.id || d.Priority != j.level || d.Kind != j.kind:
				o.report(promiseIntact, p.to, j, "was delivered as %s with key %q, id %q, kind %q and level %d", name, d.Key, d.ID, d.Kind, d.Priority)
			}
			j.seq, j.deliveries = d.Seq, append(j.deliveries, d)
			if len(j.deliveries) == 1 { // the checker only retries jobs that were delivered
				o.addRetried(j)
			}
		}
	}
}

// addObservations attaches each entry in the responses to reads to its job. It reports entries that belong to no job,
// or that differ from the published message.
func (o *oracle) addObservations() {
	// Learn the sequences of delayed jobs first, because a dead letter shows no handle.
	for _, r := range o.reads {
		for _, shown := range r.jobs {
			if j := o.byHandle(shown.Delayed); j != nil && j.seq == 0 {
				j.seq = shown.Seq
			}
		}
	}
	for _, r := range o.reads {
		for _, shown := range r.jobs {
			j := cmp.Or(o.bySeq(shown.Seq), o.byHandle(shown.Delayed))
			if j == nil {
				o.checkUnidentifiedJob(r, shown)
				continue
			}
			if shown.Seq != 0 && shown.Seq != j.seq {
				o.report(promiseStored, r.to, j, "has the sequences %d and %d", j.seq, shown.Seq)
			}
			if shown.Key != j.key || shown.ID != j.id || shown.Priority != j.level || shown.Kind != j.kind && !shown.EnqueuedAt.IsZero() {
				o.report(promiseIntact, r.to, j, "is shown with key %q, id %q, kind %q and level %d", shown.Key, shown.ID, shown.Kind, shown.Priority)
			}
			j.observations = append(j.observations, observation{r, shown})
		}
	}
}

func (o *oracle) byHandle(handle string) *job {
	return o.find(func(j *job) bool { return handle != "" && j.handle == handle })
}

// checkUnidentifiedJob handles a job in a read response whose sequence and handle match no known job. It reports a
// violation unless the entry might be a known job whose sequence the checker never learned, for example because a
// response was lost.
func (o *oracle) checkUnidentifiedJob(r *read, shown api.Job) {
	unidentified := func(j *job) bool {
		return j.key == shown.Key && j.id == shown.ID && j.origin.from <= r.to && (!j.certain || j.seq == 0 && shown.Delayed == "")
	}
	if o.find(unidentified) == nil {
		o.report(promiseStored, r.to, nil, "a read shows %s, which belongs to no accepted publish or retry", describe(shown))
	}
}

// storedSpan returns the period in which the job was stored, assuming that it was stored at all.
func (j *job) storedSpan() span {
	if j.certain {
		return j.origin.span
	}
	stored := span{j.origin.from, forever}
	if len(j.deliveries) > 0 {
		stored.to = j.deliveries[0].pull.to
	}
	return stored
}

// before reports whether j was certainly stored before the other job. The lines of a batch can overtake each other. Two
// lines with the same id keep their order if either is marked as exclusive. They also keep it if the later line
// replaces.
func (j *job) before(other *job) bool {
	published := j.certain && other.certain && j.parent == nil && other.parent == nil
	if published && j.publish.request == other.publish.request && j.sharesID(other) {
		return j.publish.batchIndex < other.publish.batchIndex && (other.replace || j.exclusive || other.exclusive)
	}
	return j.storedSpan().to < other.storedSpan().from
}

func (j *job) sharesID(other *job) bool { return j.id != "" && j.id == other.id && j.key == other.key }

// othersWithSameID returns the other jobs that have the same tenant and id as j.
func (o *oracle) othersWithSameID(j *job) []*job {
	return filter(o.jobs, func(other *job) bool { return other != j && other.sharesID(j) })
}
