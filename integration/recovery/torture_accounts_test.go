//go:build long

package recovery

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// The promises that an audit checks.
const (
	promiseKept      = "no accepted job is lost"
	promiseDead      = "only rejected jobs are dead"
	promiseOrder     = "ordered keys keep their order"
	promiseOnce      = "only interrupted jobs run again"
	promiseAcked     = "no job comes after its ack was confirmed"
	promiseCancelled = "a cancelled job ends in no other way"
	promiseCounted   = "a cancellation that removes a job says so"
	promiseReplaced  = "a version that was replaced before its time never runs"
	promiseNotEarly  = "no delay or snooze is cut short"
)

var torturePromises = []string{promiseKept, promiseDead, promiseOrder, promiseOnce, promiseAcked, promiseCancelled, promiseCounted, promiseReplaced, promiseNotEarly}

const ledgerClock = "15:04:05.000"

// A acceptedJob is a job whose publish was accepted. Each version of a replaced job is one.
type acceptedJob struct {
	id   string // the first word of its payload
	kind string // tells testdata/worker what to do
	lane string // jobs of one lane must first succeed in the order of their acceptance; "" is no order

	due          time.Time // the earliest end of its delay; zero without one
	optional     bool      // a cancellation or a newer version may have removed it
	cancelled    bool      // a cancellation was confirmed
	rivals       []string  // older versions whose publish failed; one may have been stored after this job, and replaced it
	cancellation string    // when it was asked for, and its answer
	replaced     time.Time // when a newer version was confirmed
	removalAsked time.Time // when the request that made it optional was sent
}

// A lostRecord is the sequences that a queue stored when an operator destroyed the record of which had ended.
type lostRecord struct {
	queue       string
	first, last uint64
}

// A jobAccounts accounts for the jobs of a torture run.
type jobAccounts struct {
	mu       sync.Mutex
	accepted []*acceptedJob
	losses   []lostRecord
}

// accept adds a job. Only amend may change it afterwards.
func (l *jobAccounts) accept(job acceptedJob) *acceptedJob {
	l.amend(func() { l.accepted = append(l.accepted, &job) })
	return &job
}

func (l *jobAccounts) amend(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
}

// jobOutcomes is what became of the jobs, by id.
type jobOutcomes struct {
	succeeded  []string // in the order of the workers' log
	dead       map[string]bool
	deliveries map[string][]tappedDelivery
}

// A jobAudit compares accepted jobs with their outcomes.
type jobAudit struct {
	accepted, cancelled, replaced, snoozed int

	repeats   int                 // successes beyond a job's first
	forgotten int                 // of the repeats, those that a lost record explains
	broken    map[string][]string // ids, by promise
}

func (l *jobAccounts) audit(o jobOutcomes) jobAudit {
	l.mu.Lock()
	defer l.mu.Unlock()
	first, successes := map[string]int{}, map[string]int{}
	for position, id := range slices.Backward(o.succeeded) {
		first[id] = position
		successes[id]++
	}
	found := jobAudit{accepted: len(l.accepted), repeats: len(o.succeeded) - len(first), broken: map[string][]string{}}
	reached := map[string]int{}
	for _, job := range l.accepted {
		c := l.caseOf(job, o.deliveries[job.id])
		c.successes, c.dead = successes[job.id], o.dead[job.id]
		c.outdone = slices.ContainsFunc(job.rivals, func(rival string) bool { return len(o.deliveries[rival]) > 0 })
		found.add(c)
		if job.lane == "" || job.optional || c.successes == 0 {
			continue
		}
		if first[job.id] < reached[job.lane] {
			found.broken[promiseOrder] = append(found.broken[promiseOrder], job.id)
		} else {
			reached[job.lane] = first[job.id]
		}
	}
	return found
}

func (a *jobAudit) add(c jobCase) {
	for promise, broken := range c.verdicts() {
		if broken {
			a.broken[promise] = append(a.broken[promise], c.id)
		}
	}
	a.forgotten += min(c.losses, max(c.successes-1, 0))
	if c.cancelled {
		a.cancelled++
	}
	if c.replacedInTime() {
		a.replaced++
	}
	if c.count(func(d tappedDelivery) bool { return !d.wakes.IsZero() }) > 0 {
		a.snoozed++
	}
}

// A jobCase is all the evidence about one job.
type jobCase struct {
	*acceptedJob
	deliveries []tappedDelivery
	successes  int
	dead       bool
	losses     int  // how often the record of its end was destroyed while it was stored
	outdone    bool // one of its rivals was delivered
}

func (l *jobAccounts) caseOf(job *acceptedJob, deliveries []tappedDelivery) jobCase {
	c := jobCase{acceptedJob: job, deliveries: deliveries}
	for _, loss := range l.losses {
		if c.count(func(d tappedDelivery) bool { return d.queue == loss.queue && d.seq >= loss.first && d.seq <= loss.last }) > 0 {
			c.losses++
		}
	}
	return c
}

// verdicts says for each promise about a single job whether it is broken.
func (c jobCase) verdicts() map[string]bool {
	vanished := !c.optional && !c.outdone && !c.dead && c.successes == 0
	acked := c.count(func(d tappedDelivery) bool { return slices.Contains(d.acks, api.StatusOK) })
	return map[string]bool{
		promiseKept:      vanished && c.cancellation == "",
		promiseCounted:   vanished && c.cancellation != "",
		promiseDead:      c.dead && c.kind != "bad",
		promiseOnce:      c.successes > min(len(c.deliveries), 1+c.count(tappedDelivery.interrupted)+c.losses),
		promiseAcked:     c.count(c.followedAfterAck) > c.losses,
		promiseCancelled: c.cancelled && (c.dead || acked > 0) && c.losses == 0,
		promiseReplaced:  c.replacedInTime() && len(c.deliveries) > 0,
		promiseNotEarly:  c.count(func(d tappedDelivery) bool { return d.seen.Before(c.due) || c.losses == 0 && c.wokenEarly(d) }) > 0,
	}
}

func (c jobCase) count(holds func(tappedDelivery) bool) (n int) {
	for _, d := range c.deliveries {
		if holds(d) {
			n++
		}
	}
	return n
}

func (c jobCase) replacedInTime() bool { return !c.replaced.IsZero() && c.replaced.Before(c.due) }

// followedAfterAck ignores deliveries of an earlier round: a frozen agent passes on what it was given long before.
func (c jobCase) followedAfterAck(d tappedDelivery) bool {
	return !d.confirmed.IsZero() && c.count(func(next tappedDelivery) bool {
		return next.seen.After(d.confirmed) && (next.round >= d.round || next.seq != d.seq)
	}) > 0
}

func (c jobCase) wokenEarly(d tappedDelivery) bool {
	return c.count(func(next tappedDelivery) bool {
		return next.seq == d.seq && next.round > d.round && next.seen.Before(d.wakes)
	}) > 0
}

// interrupted reports whether the worker had reason to expect the job again.
func (d tappedDelivery) interrupted() bool {
	return d.revoked || d.orphaned || len(d.acks) > 0 && d.acks[0] != api.StatusOK
}

// describe lists the evidence about a job, for a failure's message.
func (l *jobAccounts) describe(id string, o jobOutcomes) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	job := l.accepted[slices.IndexFunc(l.accepted, func(job *acceptedJob) bool { return job.id == id })]
	var text strings.Builder
	fmt.Fprintf(&text, "%s (%s): due %s, replaced %s, cancellation %q, dead %v", id, job.kind, job.due.Format(ledgerClock), job.replaced.Format(ledgerClock), job.cancellation, o.dead[id])
	for _, d := range o.deliveries[id] {
		fmt.Fprintf(&text, "\n  %s seq %d, round %d: acks %q, confirmed %s, revoked %v, orphaned %v, snoozed until %s",
			d.seen.Format(ledgerClock), d.seq, d.round, d.acks, d.confirmed.Format(ledgerClock), d.revoked, d.orphaned, d.wakes.Format(ledgerClock))
	}
	return text.String()
}

func TestTheLedgerFindsEachKindOfViolation(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	acked := func(seq uint64, round int, second int64) tappedDelivery {
		return tappedDelivery{queue: "q", seq: seq, round: round, seen: at(second), acks: []api.Status{api.StatusOK}, confirmed: at(second + 1)}
	}
	type seen = []tappedDelivery
	for name, c := range map[string]struct {
		job        acceptedJob
		deliveries seen
		successes  int
		dead       bool
		want       []string
	}{
		"done":                       {deliveries: seen{acked(1, 1, 10)}, successes: 1},
		"lost":                       {want: []string{promiseKept}},
		"rejected":                   {job: acceptedJob{kind: "bad"}, dead: true},
		"rejected and gone":          {job: acceptedJob{kind: "bad"}, want: []string{promiseKept}},
		"healthy and dead":           {dead: true, want: []string{promiseDead}},
		"run without a delivery":     {successes: 1, want: []string{promiseOnce}},
		"again after its ack":        {deliveries: seen{acked(1, 1, 10), acked(1, 1, 20)}, successes: 2, want: []string{promiseAcked, promiseOnce}},
		"at two workers":             {deliveries: seen{acked(1, 1, 10), acked(1, 2, 10)}, successes: 2, want: []string{promiseOnce}},
		"again, and never acked":     {deliveries: seen{{seq: 1}, acked(1, 2, 20)}, successes: 2, want: []string{promiseOnce}},
		"again after a refused ack":  {deliveries: seen{{seq: 1, acks: []api.Status{api.StatusExpired}}, acked(1, 2, 20)}, successes: 2},
		"again after its worker":     {deliveries: seen{{seq: 1, orphaned: true}, acked(1, 2, 20)}, successes: 2},
		"late from a frozen agent":   {deliveries: seen{acked(1, 2, 10), {seq: 1, round: 1, seen: at(20), revoked: true}}, successes: 2},
		"again after a lost record":  {deliveries: seen{acked(50, 1, 10), acked(50, 1, 20)}, successes: 2},
		"twice after a lost record":  {deliveries: seen{acked(50, 1, 10), acked(50, 1, 20), acked(50, 1, 30)}, successes: 3, want: []string{promiseAcked, promiseOnce}},
		"entered twice":              {job: acceptedJob{due: at(5)}, deliveries: seen{acked(1, 1, 110), acked(2, 1, 120)}, successes: 2, want: []string{promiseAcked, promiseOnce}},
		"cancelled":                  {job: acceptedJob{optional: true, cancelled: true}},
		"replaced by a late version": {job: acceptedJob{rivals: []string{"late"}}},
		"lost beside a lost version": {job: acceptedJob{rivals: []string{"lost"}}, want: []string{promiseKept}},
		"cancelled, but not counted": {job: acceptedJob{cancellation: "0 jobs"}, want: []string{promiseCounted}},
		"cancelled and acked":        {job: acceptedJob{optional: true, cancelled: true}, deliveries: seen{acked(1, 1, 10)}, successes: 1, want: []string{promiseCancelled}},
		"replaced too late":          {job: acceptedJob{optional: true, due: at(5), replaced: at(6)}, deliveries: seen{acked(1, 1, 10)}, successes: 1},
		"replaced in time, yet run":  {job: acceptedJob{optional: true, due: at(5), replaced: at(4)}, deliveries: seen{acked(1, 1, 10)}, successes: 1, want: []string{promiseReplaced}},
		"before its delay is over":   {job: acceptedJob{due: at(11)}, deliveries: seen{acked(1, 1, 10)}, successes: 1, want: []string{promiseNotEarly}},
		"before its snooze is over":  {deliveries: seen{{seq: 1, round: 1, wakes: at(11)}, acked(1, 2, 10)}, successes: 1, want: []string{promiseNotEarly}},
		"just as its snooze is over": {deliveries: seen{{seq: 1, round: 1, wakes: at(10)}, acked(1, 2, 10)}, successes: 1},
	} {
		l := jobAccounts{losses: []lostRecord{{"q", 40, 60}, {"other", 1, 2}}}
		c.job.id = "job"
		l.accept(c.job)
		found := l.audit(jobOutcomes{slices.Repeat([]string{"job"}, c.successes), map[string]bool{"job": c.dead}, map[string]seen{"job": c.deliveries, "late": {{}}}})
		harness.Equal(t, name, fmt.Sprint(slices.Sorted(maps.Keys(found.broken))), fmt.Sprint(c.want))
	}
}

func TestTheLedgerFindsAnOvertakenJob(t *testing.T) {
	var l jobAccounts
	l.accept(acceptedJob{id: "first", lane: "acme"})
	l.accept(acceptedJob{id: "second", lane: "acme"})
	l.accept(acceptedJob{id: "other", lane: "globex"})
	found := l.audit(jobOutcomes{succeeded: strings.Fields("other second first second")})
	harness.Equal(t, "out of order", fmt.Sprint(found.broken[promiseOrder]), "[second]")
}
