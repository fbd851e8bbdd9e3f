package leader

import (
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/queue"
)

// Peer describes a member's agent to the leader, in each heartbeat. Older agents send no Peer. The zero value therefore
// means an agent that may lead and supports no feature.
type Peer struct {
	Features []string `json:"features,omitempty"` // the journal features that it supports, and "erasures"
	Watch    bool     `json:"watch,omitempty"`    // it never leads
	Willing  bool     `json:"willing,omitempty"`  // it would accept a hand-over of the queue now
	Leads    int      `json:"leads,omitempty"`    // how many queues it leads
}

// fleet tracks the members that send heartbeats to the leader.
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

// recordHeartbeat stores the data of a member's latest heartbeat, and reports whether the member is new to the fleet.
func (f *fleet) recordHeartbeat(incarnation string, p peer) (first bool) {
	if f.peers == nil {
		f.peers = map[string]*peer{}
	}
	first = f.peers[incarnation] == nil
	f.peers[incarnation] = &p
	return first
}

// resetLiveness treats every member as seen at now. Call it after the leader was frozen, because it could not receive
// heartbeats during that time.
func (f *fleet) resetLiveness(now time.Time) {
	f.listeningSince = now
	for _, p := range f.peers {
		p.lastSeen = now
	}
}

// expire removes the members whose last heartbeat is older than before, and returns their incarnation ids.
func (f *fleet) expire(before time.Time) (incarnations []string) {
	for incarnation, p := range f.peers {
		if p.lastSeen.Before(before) {
			delete(f.peers, incarnation)
			incarnations = append(incarnations, incarnation)
		}
	}
	return incarnations
}

// countLacking returns the number of members that could become the leader but do not support feature.
func (f *fleet) countLacking(feature string) (n int) {
	for _, p := range f.peers {
		if !p.Watch && !slices.Contains(p.Features, feature) {
			n++
		}
	}
	return n
}

// lacks reports whether a member's heartbeat has shown that it does not support feature. It is false for an unknown
// member.
func (f *fleet) lacks(incarnation, feature string) bool {
	p := f.peers[incarnation]
	return p != nil && !slices.Contains(p.Features, feature)
}

// peerExpiryHeartbeats is how long a member may be silent before the leader drops it from the fleet.
const peerExpiryHeartbeats = 5

// reviewFleet drops the members that have fallen silent. It then updates the data for hand-overs, and renegotiates the
// features.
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
	l.negotiate(now)
}

// handleHeartbeat records that a member is alive, and compares its running jobs with the queue's state. The answer
// lists the jobs that the member has lost, and carries the queue's status.
//
// The member takes the answer as confirmation that it still owns its other jobs. A deposed leader must not confirm that
// while its successor reassigns them. So if the member has jobs, the leader writes a record first, unless it has
// written one within a third of ack_wait.
func (l *leader) handleHeartbeat(r *Request, reply func(*Answer), requestHeartbeat func()) {
	now, f := l.w.Now(), &l.fleet
	if f.recordHeartbeat(r.Boot, peer{r.Peer, now, requestHeartbeat}) && !understandsAll(r.Peer) {
		l.negotiate(now)
	}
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
	a.Modern, a.Plans, a.Problems, a.Notice = true, true, l.problems(), l.warning()
	a.Dormant = l.isDormant(now)
	if len(revoked) > 0 {
		l.proveLeadership()
	}
	if len(r.Beat.Held) > 0 && now.Sub(l.log.ProvenAt()) > l.q.Definition().AckWait/3 && !l.m.isDisabled(ruleHeartbeatProof) {
		l.log.Force() // prove that this agent still leads
	}
	l.commit(func() { reply(l.stampAnswer(a)) })
}

// pushRevocations asks the members that run revoked jobs to send a heartbeat at once. The answer to that heartbeat
// lists the revoked jobs, and waits for the journal. So it does no harm if this request is lost or repeated.
func (l *leader) pushRevocations(list []queue.Revocation) {
	for _, r := range list {
		if p := l.fleet.peers[r.Boot]; p != nil && p.requestHeartbeat != nil {
			l.w.Soon(p.requestHeartbeat)
			p.requestHeartbeat = nil
		}
	}
}

// markAlive tells the queue that the sender of r is alive, and gives the tracker the sender's agent id.
func (l *leader) markAlive(now time.Time, r *Request) {
	l.q.Heard(now, r.Boot)
	if r.Agent != "" {
		l.trackerOrNoop().Heard(now, r.Boot, r.Agent)
	}
}
