package checker

import (
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// A moment is the time since the run began.
type moment = time.Duration

const (
	forever = moment(math.MaxInt64 / 2)
	// rounding allows for times that the agent stores in milliseconds.
	rounding = 2 * time.Millisecond
	// wallDrift allows for a wall clock that is being adjusted.
	wallDrift = 100 * time.Millisecond
	// slowCallThreshold is how long a call can take, besides its wait, before the agent may have repeated a request or given up on one.
	slowCallThreshold = 900 * time.Millisecond
	// maxParkTime is how long an agent's request for jobs can stay at the leader.
	maxParkTime = time.Second
)

// A span is the time within which something happened.
type span struct{ from, to moment }

func (s span) overlaps(other span) bool { return s.from <= other.to && other.from <= s.to }

func (s span) covers(other span) bool { return s.from <= other.from && other.to <= s.to }

// An outcome says whether a request took effect.
type outcome int

const (
	confirmed outcome = iota
	refused
	unknown
)

// A call is a request and its answer.
type call struct {
	span
	agent   int
	wait    time.Duration // that the request allowed
	status  int           // 0 without an answer
	code    api.Code      // of an error
	outcome outcome
	text    string // for the trace
}

// effect returns the time within which the call took effect, if it did.
func (c *call) effect() span {
	if c.outcome == unknown {
		return span{c.from, forever}
	}
	return c.span
}

// A publish is one message of a call. The outcome in its call is its own.
type publish struct {
	*call
	message
	request    *call // shared by the lines of a batch
	batchIndex int
	duplicate  bool
	seq        uint64
	handle     string
}

// A pull is a request for deliveries.
type pull struct {
	*call
	lease      time.Duration
	deliveries []*delivery
	// taken is when the leader can have handed out the deliveries: the agent may have asked for them on behalf of an earlier pull.
	taken span
	// lostAt is when the app began to end the pull's session without settling; 0 if it did not.
	lostAt moment
	// announced says that the agent had confirmed the session's stop before that.
	announced bool
}

// requestSpan returns when the agent can have asked for jobs on behalf of the pull. Its request can stay parked at the leader after a pull that
// waited in vain.
func (p *pull) requestSpan() span {
	if p.wait > 0 && len(p.deliveries) == 0 {
		return span{p.from, p.to + maxParkTime}
	}
	return p.span
}

// A delivery is a job in the hands of the app.
type delivery struct {
	api.Delivery
	pull        *pull
	settlements []*settlement
}

// isFatal reports whether this result gives the job up.
func (d *delivery) isFatal(result api.Result) bool {
	return result == api.Reject || result == api.Nack && d.Attempt == d.MaxAttempts
}

// An intent is how the app wants to settle a delivery.
type intent struct {
	result  api.Result
	output  bool
	delayed bool // delay is sent
	delay   time.Duration
	scope   string // of a snooze; "" is the job alone
	// outlastTTL makes the delay far, if the job has a TTL that ends it.
	outlastTTL bool
}

// A settlement is one try to settle a delivery.
type settlement struct {
	*call
	intent
	began      moment // the first try
	receivedBy moment // by when the agent surely had it
	sentOutput string // the output
	answer     api.Status
}

// isAccepted reports whether the answer says that nothing is left to do.
func (s *settlement) isAccepted() bool {
	return s.answer == api.StatusOK || s.answer == api.StatusAlreadySettled
}

// mayHaveApplied reports whether the settlement can have taken effect.
func (s *settlement) mayHaveApplied() bool { return s.isAccepted() || s.outcome == unknown }

// A selector names jobs. The zero value names all.
type selector struct {
	key    *string
	id     string
	seq    uint64
	handle string
}

// isLookup reports whether the selector is one that a lookup takes.
func (s selector) isLookup() bool { return s.id != "" || s.seq != 0 }

func (s selector) hasKey(key string) bool { return s.key == nil || *s.key == key }

func (s selector) matches(j *job) bool {
	return s.hasKey(j.key) && (s.id == "" || s.id == j.id) && (s.seq == 0 || s.seq == j.seq) && (s.handle == "" || s.handle == j.handle)
}

// A removal is a cancel or a purge.
type removal struct {
	*call
	target selector
	state  api.JobState // that it gives to jobs
	count  int
}

// A retry puts a dead letter back.
type retry struct {
	*call
	dead, seq uint64
}

// A read is a lookup, a wait or a list.
type read struct {
	*call
	target selector
	state  api.JobState // the filter
	// complete says that the answer must have every job of the target: it is a lookup, or a list while nothing changes.
	complete bool
	jobs     []api.Job
}

// A control is what an operator does to a tenant or to the whole queue.
type control struct {
	*call
	target selector
}

// An assignment sets a tenant's plan at both agents. Its span ends when both have confirmed it.
type assignment struct {
	span
	key, plan string // "": none
}

// A planRead shows a tenant's plan.
type planRead struct {
	*call
	key, plan string
}

// A history is everything that was asked of one queue, and the faults of the whole run.
type history struct {
	queue       definition
	began       time.Time
	virtual     bool // the run was in virtual time
	calls       []*call
	publishes   []*publish
	pulls       []*pull
	removals    []*removal
	retries     []*retry
	reads       []*read
	pauses      []*control // that both agents have confirmed
	resumes     []*control // each try of whatever ends pauses and snoozes
	erasures    []*control
	assignments []*assignment
	planReads   []*planRead
	faults      []fault

	scheduleCalls []*scheduleCall
}

// drift returns how far the agents' clock can differ from the checker's.
func (h *history) drift() time.Duration {
	if h.virtual {
		return rounding
	}
	return wallDrift
}

// overlapsFault reports whether a fault overlaps s.
func (h *history) overlapsFault(s span) bool {
	return slices.ContainsFunc(h.faults, func(f fault) bool { return f.overlaps(s) })
}

// isSingleTry reports whether the agent surely carried out the call in one go. Otherwise the answer may describe a second try, which found the
// work of the first one done.
func (h *history) isSingleTry(c *call) bool {
	return c.outcome != unknown && c.to-c.from < c.wait+slowCallThreshold && !h.overlapsFault(c.span)
}
