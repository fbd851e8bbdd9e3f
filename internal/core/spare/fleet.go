package spare

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// reportLife is how long a report counts. Agents repeat theirs at least every other second.
const reportLife = 5 * time.Second

// Report tells a queue's leader how many of the queue's jobs one agent's workers can run at once.
type Report struct {
	Slots int `json:"n,omitempty"`
	// Unknown is true if a worker has not declared its slots.
	Unknown bool `json:"unknown,omitempty"`
	// Exempt is set with Unknown. It says that the agent marks its takes for such workers like a standby's, so that no rule
	// holds them back. An agent of 1.4.0 does not.
	Exempt bool `json:"exempt,omitempty"`
	// Undeclared is the part of Slots that the running jobs of such workers hold.
	Undeclared int `json:"undeclared,omitempty"`
	// Standby is true if further workers take an occasional job. Their slots are not counted.
	Standby bool `json:"standby,omitempty"`
	// Others describes the jobs of other queues that the same workers run.
	Others OtherQueues `json:"others,omitzero"`
}

// OtherQueues counts the slots that the jobs of other queues hold.
type OtherQueues struct {
	Running int `json:"n,omitempty"`
	// Counted are those that Report.Slots includes, because their queue would take any slot that is left to it.
	Counted int `json:"counted,omitempty"`
	// Doubtful are those of Counted that may never come free.
	Doubtful int `json:"doubtful,omitempty"`
	// Lasting are those of Counted whose tenants leave the kept slots too.
	Lasting int `json:"lasting,omitempty"`
}

// plus adds o if sign is 1, and subtracts it if sign is -1.
func (q OtherQueues) plus(o OtherQueues, sign int) OtherQueues {
	return OtherQueues{q.Running + sign*o.Running, q.Counted + sign*o.Counted, q.Doubtful + sign*o.Doubtful, q.Lasting + sign*o.Lasting}
}

// Add returns the sum of two reports.
func (r Report) Add(o Report) Report {
	return Report{
		Slots: r.Slots + o.Slots, Undeclared: r.Undeclared + o.Undeclared, Others: r.Others.plus(o.Others, 1),
		Unknown: r.Unknown || o.Unknown, Exempt: r.Exempt || o.Exempt, Standby: r.Standby || o.Standby,
	}
}

// Fleet counts the free slots of all agents. It counts them for each agent, so the jobs of an agent that drains or has
// died neither use nor free another agent's slots. The zero value has no agents.
type Fleet struct {
	agents map[string]*agent // by incarnation id
	// The rest are sums over the agents.
	free, declared int // slots
	others         OtherQueues
	unknown        int // the agents with a worker that declares no slots
	unexempt       int // those among them that do not mark their takes for it
}

type agent struct {
	Report
	running    int
	reportedAt journal.Instant
}

// count adds the agent to the fleet's sums if sign is 1, and subtracts it if sign is -1.
func (f *Fleet) count(a *agent, sign int) {
	f.free += sign * max(a.Slots-a.running, 0)
	f.others = f.others.plus(a.Others, sign)
	f.declared += sign * max(a.Slots-a.Undeclared, 0)
	if a.Unknown {
		f.unknown += sign
	}
	if a.Unknown && !a.Exempt {
		f.unexempt += sign
	}
}

// Record replaces an agent's report. running is the number of the queue's jobs that the agent has.
func (f *Fleet) Record(now journal.Instant, incarnation string, r Report, running int) {
	a := f.agents[incarnation]
	if a == nil {
		if f.agents == nil {
			f.agents = map[string]*agent{}
		}
		a = new(agent)
		f.agents[incarnation] = a
	}
	f.count(a, -1)
	*a = agent{r, running, now}
	f.count(a, 1)
}

// SetRunning records how many of the queue's jobs an agent has. It ignores an agent without a report.
func (f *Fleet) SetRunning(incarnation string, running int) {
	if a := f.agents[incarnation]; a != nil {
		f.Record(a.reportedAt, incarnation, a.Report, running)
	}
}

// Expire forgets the agents that have not reported for a while.
func (f *Fleet) Expire(now journal.Instant) {
	for incarnation, a := range f.agents { // order does not matter: the entries are independent
		if now.Sub(a.reportedAt) >= reportLife {
			f.count(a, -1)
			delete(f.agents, incarnation)
		}
	}
}

// Free returns the number of slots in which a job could start now. It is a lower bound unless the size is known.
func (f *Fleet) Free() int { return f.free }

// Others returns how many of the workers' slots the jobs of other queues hold.
func (f *Fleet) Others() OtherQueues { return f.others }

// IsKnown reports whether the rules can apply. Beside a worker that has not declared its slots, they need some declared slots,
// and must be unable to hold that worker back.
func (f *Fleet) IsKnown() bool { return f.unknown == 0 || f.unexempt == 0 && f.declared > 0 }
