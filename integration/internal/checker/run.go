package checker

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/internal/running"
)

const (
	// Agents is how many agents a fleet has.
	Agents = 2
	// progressTimeout is how long the checker waits for what has to happen in the end. It is three times the longest ack_wait.
	progressTimeout = 30 * time.Second
)

// A Fleet is two agents on one NATS server. Its faults return when what they stopped answers again. No two run at once.
type Fleet interface {
	// Virtual reports whether the fleet runs in virtual time. The rules then hold it to exact times.
	Virtual() bool
	// Dial connects to an agent's app socket or admin socket. It is called concurrently, also during a fault.
	Dial(ctx context.Context, agent int, admin bool) (net.Conn, error)
	// Restart kills an agent or stops it cleanly, and starts it again.
	Restart(agent int, kill bool)
	// StopUntil stops both agents cleanly, and starts them again at a time.
	StopUntil(time.Time)
	// RestartNATS stops the server cleanly, and starts it again.
	RestartNATS()
	// FreezeNATS suspends the server for a while.
	FreezeNATS(time.Duration)
	// Payloads returns what a queue's stream stores, finished jobs included. It is called concurrently.
	Payloads(ctx context.Context, queue string) ([]string, error)
}

// A run is what the sessions of a plan share.
type run struct {
	ctx          context.Context
	fleet        Fleet
	began        time.Time
	lastNow      atomic.Int64         // the last result of now
	clock        func() time.Duration // for deadlines: it stands still when the machine does
	apps, admins [Agents]*http.Client
	sessions     []*session

	injecting chan struct{} // full during a fault; waiting for a mutex would stop a virtual clock
	faultsMu  sync.Mutex
	faults    []fault
}

// Run plays the plan on a fleet whose agents have the plan's settings, and returns a report for each queue.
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
	inAll((*session).debounceID)
	inAll((*session).play)
	inAll((*session).endSchedules)
	inAll((*session).emptyQueue)
	inAll((*session).audit)

	// The finale restarts both agents, so every queue changes its leader, and the answers come from what was stored.
	inAll((*session).setUpLeaderState)
	for agent, kind := range p.restarts {
		inAll(func(s *session) { s.erase(agent, erasedTenant(agent)) }) // last, so that the leader has no time to finish it
		r.inject(kind, agent)
		inAll((*session).awaitLeader)
	}
	inAll((*session).probeLeaderState)
	inAll((*session).emptyQueue)
	inAll((*session).audit)
	cancel()
	var reports []Report
	for _, s := range r.sessions {
		s.waiters.Wait()
		reports = append(reports, s.report())
	}
	return reports
}

// now never returns the same time twice. A call takes no virtual time, and the rules would otherwise see no order between calls.
func (r *run) now() moment {
	for {
		last := r.lastNow.Load()
		now := max(time.Since(r.began), moment(last+1))
		if r.lastNow.CompareAndSwap(last, int64(now)) {
			return now
		}
	}
}

// await reports whether done came true in time. It asks less and less often, and once more when the time is over.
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
