package checker

import (
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// A moment is a point in time, expressed as the duration since the start of the run.
type moment = time.Duration

const (
	forever = moment(math.MaxInt64 / 2)
	// rounding is the tolerance for times that the agent stores with millisecond precision.
	rounding = 2 * time.Millisecond
	// wallDrift is the tolerance for adjustments of the wall clock during a run.
	wallDrift = 100 * time.Millisecond
	// slowCallThreshold is how long a call can take, in addition to its requested wait, and still count as a single
	// try. In a slower call, the agent might have repeated or abandoned an internal request.
	slowCallThreshold = 900 * time.Millisecond
	// maxParkTime is how long an agent's request for jobs can stay pending at the leader.
	maxParkTime = time.Second
)

// A span is a period of time that includes both of its ends.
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

// A call is the record of one HTTP request to an agent and its response.
type call struct {
	span
	agent   int
	wait    time.Duration // how long the request allowed the agent to wait
	status  int           // the HTTP status, or 0 if there was no response
	code    api.Code      // the error code, if the call failed
	outcome outcome
	header  http.Header // of the response
	text    string      // the call's description in the trace
}

// effect returns the period in which the call can have taken effect. The period has no end if the outcome is unknown.
func (c *call) effect() span {
	if c.outcome == unknown {
		return span{c.from, forever}
	}
	return c.span
}

// A publish is the record of one published message. Each message of a batch has a separate copy of the call, so that it
// can have a separate outcome.
type publish struct {
	*call
	message
	request    *call // shared by all messages of a batch
	batchIndex int
	duplicate  bool
	seq        uint64
	handle     string
	// mayMeetShare is set for an event that any of its subscribers can refuse, because the tenant is at its share there.
	mayMeetShare bool
	// rerunOf is the sequence of the job that this publish copies, or 0 if it is no rerun.
	rerunOf uint64
}

// A pull is the record of a request for jobs, with the deliveries that it returned.
type pull struct {
	*call
	lease      time.Duration
	handlers   int                   // of a worker that asks to prefetch; otherwise 0
	failed     map[string]api.Status // of the acks that came with the pull and did not succeed, by token
	deliveries []*delivery
	// taken is the period in which the leader can have handed out the deliveries. It can begin before the pull, because
	// the agent might have requested the jobs for an earlier pull.
	taken span
	// lostAt is the time at which the app began to close the pull's session without settling the jobs. It is 0 if the
	// app did not do so.
	lostAt moment
	// announced is true if the app announced its stop before lostAt, and the agent confirmed the announcement.
	announced bool
}

// requestSpan returns the period in which the agent might have been requesting jobs from the leader for this pull. If
// the pull waited and got nothing, the period extends past the pull's end, because the agent's request can stay pending
// at the leader.
func (p *pull) requestSpan() span {
	if p.wait > 0 && len(p.deliveries) == 0 {
		return span{p.from, p.to + maxParkTime}
	}
	return p.span
}

// A delivery is one attempt of a job that the app has received, with the app's tries to settle it.
type delivery struct {
	api.Delivery
	pull        *pull
	settlements []*settlement
	stepCalls   []*stepCall
}

// isFatal reports whether settling the delivery with this result makes the job a dead letter.
func (d *delivery) isFatal(result api.Result) bool {
	return result == api.Reject || result == api.Nack && d.Attempt == d.MaxAttempts
}

// An intent describes how the app will settle a delivery: the result, such as ack or nack, and its options.
type intent struct {
	result  api.Result
	output  bool
	delayed bool // whether the request includes the delay
	delay   time.Duration
	scope   string // the scope of a snooze; "" snoozes only the job
	pause   api.PauseReason
	// outlastTTL replaces the delay with longDuration if the job's TTL ends during the run, so that the job expires
	// while it waits.
	outlastTTL bool
}

// A settlement is the record of one try to ack, nack, reject, snooze or extend a delivery.
type settlement struct {
	*call
	intent
	began      moment // when the first try began
	receivedBy moment // by when the agent had certainly received the request
	sentOutput string // the output that was sent with an ack
	answer     api.Status
}

// isAccepted reports whether the response says that the settlement succeeded, or that the delivery was already settled.
func (s *settlement) isAccepted() bool {
	return s.answer == api.StatusOK || s.answer == api.StatusAlreadySettled
}

// mayHaveApplied reports whether the settlement might have taken effect.
func (s *settlement) mayHaveApplied() bool { return s.isAccepted() || s.outcome == unknown }

// A selector selects jobs by tenant, kind, id, sequence or the handle of a delayed job. The zero value selects all jobs.
type selector struct {
	key    *string
	kind   string // only for a pause
	id     string
	seq    uint64
	handle string
}

// isLookup reports whether the selector has an id or a sequence, which the lookup API requires.
func (s selector) isLookup() bool { return s.id != "" || s.seq != 0 }

func (s selector) hasKey(key string) bool { return s.key == nil || *s.key == key }

func (s selector) matches(j *job) bool {
	return s.hasKey(j.key) && (s.kind == "" || s.kind == j.kind) &&
		(s.id == "" || s.id == j.id) && (s.seq == 0 || s.seq == j.seq) && (s.handle == "" || s.handle == j.handle)
}

// A removal is the record of a cancel or a purge.
type removal struct {
	*call
	target selector
	state  api.JobState // the final state of the jobs that it ends
	count  int
}

// A retry is the record of a request to requeue a dead letter. It has the sequences of the dead letter and of the new
// job.
type retry struct {
	*call
	dead, seq uint64
	restart   bool // the new job starts without steps
}

// A read is the record of a call that looks jobs up, waits for them to end, or lists them.
type read struct {
	*call
	target selector
	state  api.JobState // the state filter of a list
	// complete is true if the response must contain every job that the target selects. That holds for a lookup, and for
	// a list that is read while no job changes.
	complete bool
	jobs     []api.Job
}

// A control is the record of a pause, a resume or an erasure, which an operator applies to a tenant or to the whole
// queue. A pause and a resume can also apply to a kind.
type control struct {
	*call
	target selector
}

// An assignment is the record of setting a tenant's plan at both agents. Its span ends when both agents have confirmed
// the change.
type assignment struct {
	span
	key, plan string // an empty plan removes the assignment
}

// A planRead is the record of a call that returned a tenant's plan.
type planRead struct {
	*call
	key, plan string
	paid      *int64 // what the tenant has spent of its budget; nil if the response does not say
}

// A history records all calls to one queue, and all faults of the run.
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
	pauses      []*control // only pauses that both agents have confirmed
	resumes     []*control // every try of a call that ends pauses and snoozes
	erasures    []*control
	wakes       []*call
	assignments []*assignment
	planReads   []*planRead
	faults      []fault

	scheduleCalls  []*scheduleCall
	schedulePauses []*schedulePause
}

// drift returns the largest difference that the rules allow between the agents' clock and the checker's clock.
func (h *history) drift() time.Duration {
	if h.virtual {
		return rounding
	}
	return wallDrift
}

// overlapsFault reports whether any fault was in progress during s.
func (h *history) overlapsFault(s span) bool {
	return slices.ContainsFunc(h.faults, func(f fault) bool { return f.overlaps(s) })
}

// isSingleTry reports whether the agent certainly executed the call only once: the outcome is known, the call was fast,
// and no fault overlapped it. Otherwise the response might describe an internal retry that found the work already done.
func (h *history) isSingleTry(c *call) bool {
	return c.outcome != unknown && c.to-c.from < c.wait+slowCallThreshold && !h.overlapsFault(c.span)
}
