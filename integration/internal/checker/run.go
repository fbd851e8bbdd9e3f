package checker

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/running"
)

const (
	// Agents is how many agents a fleet has.
	Agents = 2
	// patience is how long the checker waits for what has to happen in the end. It is three times the longest ack_wait.
	patience = 30 * time.Second
)

// A Fleet is two agents on one NATS server. Its faults return when what they stopped answers again. No two run at once.
type Fleet interface {
	// Sockets returns the paths of an agent's sockets, which stay the same.
	Sockets(agent int) (app, admin string)
	// Restart kills an agent or stops it cleanly, and starts it again.
	Restart(agent int, kill bool)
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
	clock        *running.Clock // for deadlines: it stands still when the machine does
	apps, admins [Agents]*http.Client

	injecting sync.Mutex // held during a fault
	faultsMu  sync.Mutex
	faults    []fault
}

// Run plays the plan on a fleet whose agents have the plan's settings, and returns a report for each queue.
func (p Plan) Run(ctx context.Context, fleet Fleet) []Report {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &run{ctx: ctx, fleet: fleet, began: time.Now(), clock: running.Start()}
	defer r.clock.Stop()
	for agent := range Agents {
		app, admin := fleet.Sockets(agent)
		r.apps[agent], r.admins[agent] = socketClient(app), socketClient(admin)
		defer r.apps[agent].CloseIdleConnections()
		defer r.admins[agent].CloseIdleConnections()
	}
	var sessions []*session
	for _, s := range p.scripts {
		sessions = append(sessions, &session{run: r, script: s, history: history{queue: s.queue, began: r.began}})
	}
	inAll := func(phase func(*session)) {
		var all sync.WaitGroup
		for _, s := range sessions {
			all.Go(func() { phase(s) })
		}
		all.Wait()
	}
	inAll((*session).awaitLeader)
	inAll((*session).shareIDs)
	inAll((*session).keepEditing)
	inAll((*session).play)
	inAll((*session).empty)
	inAll((*session).audit)

	// The finale restarts both agents, so every queue changes its leader, and the answers come from what was stored.
	inAll((*session).leaveState)
	for agent, kind := range p.restarts {
		inAll(func(s *session) { s.erase(agent, erasedTenant(agent)) }) // last, so that the leader has no time to finish it
		r.inject(kind, agent)
		inAll((*session).awaitLeader)
	}
	inAll((*session).probeState)
	inAll((*session).empty)
	inAll((*session).audit)
	cancel()
	var reports []Report
	for _, s := range sessions {
		s.waiters.Wait()
		reports = append(reports, s.report())
	}
	return reports
}

func (r *run) now() moment { return time.Since(r.began) }

// await reports whether done came true in time. It asks less and less often, and once more when the time is over.
func (r *run) await(done func() bool) bool {
	end := r.clock.Now() + patience
	for rest := 10 * time.Millisecond; ; rest = min(rest*3/2, time.Second) {
		over := r.clock.Now() > end || r.ctx.Err() != nil
		if done() {
			return true
		}
		if over {
			return false
		}
		time.Sleep(rest)
	}
}
