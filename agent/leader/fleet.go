package leader

import (
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/queue"
)

// Peer is what a member says about its agent in each beat. Older agents say nothing, which reads as "may lead, and knows no feature".
type Peer struct {
	Features []string `json:"features,omitempty"` // of the journal, that it understands, and erasuresFeature
	Watch    bool     `json:"watch,omitempty"`    // it never leads
	Willing  bool     `json:"willing,omitempty"`  // it would take the queue over now
	Leads    int      `json:"leads,omitempty"`    // how many queues it leads
}

// fleet is the members that a leader hears.
type fleet struct {
	peers          map[string]*peer // by boot
	listeningSince time.Time        // to hear them
	fewestLeads    int              // queues that any willing one leads
	pulse          *queue.Pulse     // shared by the answers to beats
	pulseAt        time.Time
}

type peer struct {
	Peer
	lastSeen         time.Time
	requestHeartbeat func() // has it beat at once; nil when that was done since its last beat
}

// recordHeartbeat notes a beat, and reports whether it is that member's first.
func (f *fleet) recordHeartbeat(incarnation string, p peer) (first bool) {
	if f.peers == nil {
		f.peers = map[string]*peer{}
	}
	first = f.peers[incarnation] == nil
	f.peers[incarnation] = &p
	return first
}

// resetLiveness counts everybody as heard, after the leader could hear nobody.
func (f *fleet) resetLiveness(now time.Time) {
	f.listeningSince = now
	for _, p := range f.peers {
		p.lastSeen = now
	}
}

// expire forgets the members that were last heard before a time, and returns them.
func (f *fleet) expire(before time.Time) (incarnations []string) {
	for incarnation, p := range f.peers {
		if p.lastSeen.Before(before) {
			delete(f.peers, incarnation)
			incarnations = append(incarnations, incarnation)
		}
	}
	return incarnations
}

// countLacking counts the members that may lead and do not understand a feature.
func (f *fleet) countLacking(feature string) (n int) {
	for _, p := range f.peers {
		if !p.Watch && !slices.Contains(p.Features, feature) {
			n++
		}
	}
	return n
}

// lacks reports whether a member is known not to understand a feature.
func (f *fleet) lacks(incarnation, feature string) bool {
	p := f.peers[incarnation]
	return p != nil && !slices.Contains(p.Features, feature)
}

// peerExpiryHeartbeats is after how many missed beats a member no longer counts as part of the fleet.
const peerExpiryHeartbeats = 5

func (l *leader) reviewFleet(now time.Time) {
	for _, incarnation := range l.fleet.expire(now.Add(-peerExpiryHeartbeats * l.m.o.Beat)) {
		l.waiters.drop(incarnation) // should it come back, the answer to its beat says that there is work
	}
	l.fleet.fewestLeads = math.MaxInt32
	for _, p := range l.fleet.peers {
		if p.Willing {
			l.fleet.fewestLeads = min(l.fleet.fewestLeads, p.Leads)
		}
	}
	l.negotiate(now)
}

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
	if now.Sub(f.pulseAt) >= l.m.o.Beat/2 && l.q.HasListing() { // all agents share one, and counts are partial during a listing
		f.pulse, f.pulseAt = l.q.Pulse(now), now
	}
	a := Answer{Revoked: revoked, Work: l.q.HasWork(now), Pulse: f.pulse, Advice: l.q.Advise(now, r.Boot)}
	a.Modern, a.Plans, a.Problems, a.Notice = true, true, l.problems(), l.warning()
	a.Dormant = l.isDormant(now)
	if len(revoked) > 0 {
		l.proveLeadership()
	}
	if len(r.Beat.Held) > 0 && now.Sub(l.log.Proven()) > l.q.Definition().AckWait/3 && !l.m.isDisabled(ruleHeartbeatProof) {
		l.log.Force() // the member trusts this answer, so the leader must still be able to write
	}
	l.commit(func() { reply(l.stampAnswer(a)) })
}

// pushRevocations has the holders of revoked jobs beat at once. The answer to a beat names them, and waits for the journal, so a lost
// or repeated nudge does no harm.
func (l *leader) pushRevocations(list []queue.Revocation) {
	for _, r := range list {
		if p := l.fleet.peers[r.Boot]; p != nil && p.requestHeartbeat != nil {
			l.w.Soon(p.requestHeartbeat)
			p.requestHeartbeat = nil
		}
	}
}

// markAlive notes that the sender of a request lives.
func (l *leader) markAlive(now time.Time, r *Request) {
	l.q.Heard(now, r.Boot)
	if r.Agent != "" {
		l.trackerOrNoop().Heard(now, r.Boot, r.Agent)
	}
}
