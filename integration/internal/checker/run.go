package checker

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/running"
)

const (
	// Agents is the number of agents in a fleet.
	Agents = 2
	// progressTimeout is how long the checker waits for something that must happen eventually. It is three times the
	// longest ack_wait.
	progressTimeout = 30 * time.Second
)

// A Fleet is the system under test: two agents on one NATS server. A method that injects a fault returns when the
// affected agent or server responds again. The checker never injects two faults at once.
type Fleet interface {
	// Virtual reports whether the fleet runs in virtual time. If it does, the rules check exact times.
	Virtual() bool
	// Dial connects to an agent's app socket or admin socket. It is called concurrently, also during a fault.
	Dial(ctx context.Context, agent int, admin bool) (net.Conn, error)
	// Restart kills an agent or stops it cleanly, and starts it again.
	Restart(agent int, kill bool)
	// AnnounceRestart restarts an agent as its service does, so that the running jobs stay with their workers.
	AnnounceRestart(agent int)
	// StopUntil stops both agents cleanly, and starts them again at the given time.
	StopUntil(time.Time)
	// RestartNATS stops the server cleanly, and starts it again.
	RestartNATS()
	// FreezeNATS suspends the server for the given duration.
	FreezeNATS(time.Duration)
	// FillNATS uses up the server's storage, and frees it after the given duration.
	FillNATS(time.Duration)
	// FailRecord fails the first write to the queue's journal while the function runs. If lost is true, the record is
	// stored, but not confirmed.
	FailRecord(queue string, lost bool, during func())
	// KillBetweenWrites drops the first write to the queue's history, or else to its journal, while the function runs. It
	// kills the agent once its other write is stored, and starts it again. It is called only in virtual time.
	KillBetweenWrites(queue string, agent int, dropsHistory bool, during func())
	// Restore stops both agents cleanly, and takes a backup. It restores that onto an empty server, and starts the agents
	// again. It is not called in virtual time, where the backup commands cannot reach the server.
	Restore()
	// Payloads returns the payloads in a queue's stream, including those of finished jobs. It is called concurrently.
	Payloads(ctx context.Context, queue string) ([]string, error)
}

// A run holds the state that all sessions share while a plan executes.
type run struct {
	ctx          context.Context
	fleet        Fleet
	began        time.Time
	lastNow      atomic.Int64         // the last result of now
	clock        func() time.Duration // measures deadlines; pauses while the machine is stalled
	apps, admins [Agents]*http.Client
	sessions     []*session

	// injecting is a semaphore that is held during a fault. It is a channel because waiting for a mutex would stop a
	// virtual clock.
	injecting chan struct{}
	faultsMu  sync.Mutex
	faults    []fault
}

// Run executes the plan on the fleet, and returns a report for each queue. The fleet's agents must be configured with
// [Plan.Settings].
func (p Plan) Run(ctx context.Context, fleet Fleet) []Report {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &run{ctx: ctx, fleet: fleet, began: time.Now(), injecting: make(chan struct{}, 1)}
	r.clock = r.now
	if !fleet.Virtual() {
		machine := running.Start()
		defer machine.Stop()
		r.clock = machine.Now
	}
	for agent := range Agents {
		r.apps[agent], r.admins[agent] = r.socketClient(agent, false), r.socketClient(agent, true)
		defer r.apps[agent].CloseIdleConnections()
		defer r.admins[agent].CloseIdleConnections()
	}
	for _, s := range p.scripts {
		r.sessions = append(r.sessions, &session{run: r, script: s, replacedAt: map[string]time.Time{},
			history: history{queue: s.queue, began: r.began, virtual: fleet.Virtual()}})
	}
	inAll := func(phase func(*session)) {
		var all sync.WaitGroup
		for _, s := range r.sessions {
			all.Go(func() { phase(s) })
		}
		all.Wait()
	}
	inAll((*session).awaitLeader)
	inAll((*session).feedIdleWorkers)
	inAll((*session).shareIDs)
	inAll((*session).repeatTokens)
	inAll((*session).debounceID)
	inAll((*session).play)
	inAll((*session).endSchedules)
	inAll((*session).emptyQueue)
	inAll((*session).audit)

	// This phase restarts both agents. Every queue therefore changes its leader, and later responses come from
	// stored state.
	inAll((*session).setUpLeaderState)
	for agent, kind := range p.restarts {
		// Erase just before the restart, so that the leader has no time to finish the erasure.
		inAll(func(s *session) { s.erase(agent, erasedTenant(agent)) })
		r.inject(kind, agent)
		inAll((*session).awaitLeader)
	}
	inAll((*session).probeLeaderState)
	inAll((*session).emptyQueue)
	inAll((*session).audit)

	ofPipelines := r.runPipelines(p)
	var reports []Report
	cancel()
	for _, s := range r.sessions {
		s.waiters.Wait()
		report := s.report()
		report.Violations = append(report.Violations, ofPipelines[s.queue.name]...)
		reports = append(reports, report)
	}
	return reports
}

// now returns the time since the start of the run, and never returns the same value twice. A call can take no virtual
// time, so without distinct values the rules could not order the calls.
func (r *run) now() moment {
	for {
		last := r.lastNow.Load()
		now := max(time.Since(r.began), moment(last+1))
		if r.lastNow.CompareAndSwap(last, int64(now)) {
			return now
		}
	}
}

// await polls the done callback until it returns true or progressTimeout has passed, and reports whether it returned
// true. The polling interval grows, and there is one last poll after the timeout.
func (r *run) await(done func() bool) bool {
	end := r.clock() + progressTimeout
	for interval := 10 * time.Millisecond; ; interval = min(interval*3/2, time.Second) {
		over := r.clock() > end || r.ctx.Err() != nil
		if done() {
			return true
		}
		if over {
			return false
		}
		time.Sleep(interval)
	}
}
