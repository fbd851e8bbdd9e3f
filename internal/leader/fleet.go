package leader

import (
	"math"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/spare"
)

// Peer is the description of itself that an agent sends to the leader in each heartbeat.
type Peer struct {
	Features []string `json:"features,omitempty"` // its abilities, which include the journal features
	Watch    bool     `json:"watch,omitempty"`    // it never leads
	Willing  bool     `json:"willing,omitempty"`  // it would accept a hand-over of the queue now
	Leads    int      `json:"leads,omitempty"`    // how many queues it leads
}

// fleet tracks the agents that send heartbeats to the leader.
type fleet struct {
	peers          map[string]*peer // by incarnation id
	listeningSince time.Time        // the start of the term, or the end of the last freeze
	fewestLeads    int              // the fewest queues that any willing member leads
	pulse          *queue.Pulse     // cached for the answers to heartbeats
	pulseAt        time.Time
}

type peer struct {
	Peer
	lastSeen         time.Time
	requestHeartbeat func() // asks for an early heartbeat; nil once it was used
}

// recordHeartbeat stores the data of an agent's latest heartbeat under the id of the agent's process.
func (f *fleet) recordHeartbeat(incarnation string, p peer) {
	if f.peers == nil {
		f.peers = map[string]*peer{}
	}
	f.peers[incarnation] = &p
}

// resetLiveness treats every agent as if it had sent a heartbeat at the given time. Call it after the leader's process
// was paused, because the leader could not receive heartbeats during the pause.
func (f *fleet) resetLiveness(now time.Time) {
	f.listeningSince = now
	for _, p := range f.peers {
		p.lastSeen = now
	}
}

// expire forgets the agents that have sent no heartbeat since the given time, and returns the ids of their processes.
func (f *fleet) expire(before time.Time) (incarnations []string) {
	for incarnation, p := range f.peers {
		if p.lastSeen.Before(before) {
			delete(f.peers, incarnation)
			incarnations = append(incarnations, incarnation)
		}
	}
	return incarnations
}

// peerExpiryHeartbeats is how long a member may be silent before the leader drops it from the fleet.
const peerExpiryHeartbeats = 5

// reviewFleet updates the leader's view of the other agents. It forgets those that have stopped sending heartbeats. It
// then finds the lowest number of queues that any possible successor leads, which is used to balance leadership.
func (l *leader) reviewFleet(now time.Time) {
	for _, incarnation := range l.fleet.expire(now.Add(-peerExpiryHeartbeats * l.m.o.Beat)) {
		l.waiters.drop(incarnation) // if it returns, its next heartbeat tells it about work
	}
	l.fleet.fewestLeads = math.MaxInt32
	for _, p := range l.fleet.peers {
		if p.Willing {
			l.fleet.fewestLeads = min(l.fleet.fewestLeads, p.Leads)
		}
	}
}

// handleHeartbeat records that an agent is alive, and compares the jobs that it is running with the queue's state. The
// answer lists the jobs that the agent must give up, and carries the queue's status.
//
// The agent treats the answer as confirmation that it still owns its other jobs. A deposed leader must not confirm
// that, because its successor might be reassigning those jobs. So if the agent has jobs, the leader first proves that
// it still leads by writing a journal record. It skips that write if it has written a record within the last third of
// ack_wait.
func (l *leader) handleHeartbeat(r *Request, reply func(*Answer), requestHeartbeat func()) {
	now, f := l.w.Now(), &l.fleet
	f.recordHeartbeat(r.Boot, peer{r.Peer, now, requestHeartbeat})
	l.markAlive(now, r)
	revoked := l.q.Beat(now, r.Beat)
	if len(revoked) == 0 && l.tryHandOver(r, reply) {
		return
	}
	// All agents share one cached pulse. It is not refreshed without a listing, because the counts are partial then.
	if now.Sub(f.pulseAt) >= l.m.o.Beat/2 && l.q.HasListing() {
		f.pulse, f.pulseAt = l.q.Pulse(now), now
	}
	a := Answer{Revoked: revoked, Work: l.q.HasWork(now), Pulse: f.pulse, Advice: l.q.Advise(now, r.Boot)}
	a.Work = a.Work || r.Slots != nil && r.Slots.Standby && l.q.KeepsSlots()
	a.Abilities = ownAbilities
	a.Problems, a.Notice = l.problems(), l.warning()
	if !isSupported(r.Peer.Features) {
		a.Problems = append(a.Problems, memberTooOld)
	}
	a.Dormant = l.isDormant(now)
	if len(revoked) > 0 {
		l.proveLeadership()
	}
	if len(r.Beat.Held) > 0 && now.Sub(l.log.ProvenAt()) > l.q.Definition().AckWait/3 && !l.m.isDisabled(ruleHeartbeatProof) {
		l.log.Force() // prove that this agent still leads
	}
	l.commit(func() { reply(l.stampAnswer(a)) })
}

// concernsWorkers reports whether the request carries the agent's slots. A heartbeat alone would come too late. When a
// worker dies, the leader must learn of that together with the worker's lost jobs, or their slots would seem free.
func (r *Request) concernsWorkers() bool { return r.Take != nil || r.Settle != nil || r.Beat != nil }

// recordSlots tells the queue about the slots of the agent that sent the request.
func (l *leader) recordSlots(r *Request) {
	report := spare.Report{Unknown: true}
	if r.Slots != nil {
		report = *r.Slots
	}
	l.q.ReportSlots(l.w.Now(), r.Boot, report)
}

// pushRevocations lets agents learn quickly that jobs they are running were revoked. It asks each affected agent to
// send a heartbeat at once. The revocations themselves travel in the answer to that heartbeat, which is sent only after
// the journal has recorded them. So it does no harm if the request for a heartbeat is lost or repeated.
func (l *leader) pushRevocations(list []queue.Revocation) {
	for _, r := range list {
		if p := l.fleet.peers[r.Boot]; p != nil && p.requestHeartbeat != nil {
			l.w.Soon(p.requestHeartbeat)
			p.requestHeartbeat = nil
		}
	}
}

// markAlive tells the queue that the agent that sent the request is alive. It also tells the [Tracker], which writes
// the job history, that agent's id.
func (l *leader) markAlive(now time.Time, r *Request) {
	l.q.Heard(now, r.Boot)
	if r.Agent != "" {
		l.trackerOrNoop().Heard(now, r.Boot, r.Agent)
	}
}
