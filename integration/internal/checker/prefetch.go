package checker

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// prefetchCycles is how many jobs a worker that asks to prefetch finishes. An agent sees a backlog after eight.
	prefetchCycles = 12
	// prefetchEach is how many jobs such a worker holds for each handler, once it is invited.
	prefetchEach = 2
	// prefetchLease is short, because a job that the worker forgets during an agent's restart stands for that long.
	prefetchLease = 2 * time.Second
	// minHandlersToKeepOne is the size of the smallest worker that can be asked to keep a handler free.
	minHandlersToKeepOne = 4
)

// prefetchCapsule returns the name of the queue's second capsule. Its concurrency is not fixed, so it can invite workers.
func (d definition) prefetchCapsule() string { return d.name + "-prefetch" }

// allowsPrefetch reports whether jobs that wait in a worker use up none of the queue's limits.
func (d definition) allowsPrefetch() bool {
	return !d.ordered && !d.plans && d.inFlight+d.perKey+d.rate == 0 && (d.maxAttempts == 0 || d.maxAttempts >= protectedAttempts)
}

func (d *definition) removePrefetchObstacles() {
	d.ordered, d.plans, d.inFlight, d.headroom, d.perKey, d.rate, d.planRate = false, false, 0, 0, 0, 0, 0
	if !d.allowsPrefetch() {
		d.maxAttempts = protectedAttempts
	}
}

var prefetchOperation = operation{name: "prefetch a backlog", weight: 1, draw: drawPrefetch}

// drawPrefetch generates a backlog, and a worker that asks to prefetch it.
func drawPrefetch(t *rapid.T, st *messageStyle) action {
	w := prefetcher{agent: drawAgent(t), handlers: oneOf(t, 1, minHandlersToKeepOne), isKilled: oneIn(t, 4)}
	backlog := make([]message, prefetchCycles+w.handlers*prefetchEach)
	for i := range backlog {
		backlog[i] = st.drawPlainMessage(t)
	}
	return func(s *session) {
		s.publishBatch(w.agent, backlog)
		w := w // a plan can run more than once
		w.run(s)
	}
}

// A prefetcher is a worker with the option prefetch. It follows the rules of the protocol, but does not limit itself by time.
type prefetcher struct {
	agent, handlers int
	isKilled        bool // it ends without settling its jobs

	session    string
	invitation api.Prefetch // from the latest response
	held       []*delivery  // the running jobs, and then those that wait
}

// run finishes one job with each pull. With every third pull, it gives a waiting job back instead. It then stops.
func (w *prefetcher) run(s *session) {
	var closeSession func()
	w.session, closeSession = s.openSession(w.agent)
	defer closeSession()
	for cycle := 0; w.session != "" && cycle <= prefetchCycles; cycle++ {
		if !w.cycle(s, cycle%3 == 0) {
			break
		}
	}
	for i, d := range w.held {
		switch {
		case w.isKilled:
			s.locked(func() { d.pull.lostAt = cmp.Or(d.pull.lostAt, s.now()) })
		case i < w.handlers:
			s.settle(w.agent, d, intent{result: api.Ack})
		default: // only the agent that has invited the worker certainly knows this result
			w.followUp(s, d, s.trySettling(request{agent: w.agent, pinned: true}, s.now(), d, intent{result: api.Unstarted}))
		}
	}
}

// cycle settles one job in the request that pulls the next ones. It reports whether the worker should go on.
func (w *prefetcher) cycle(s *session, givesBack bool) bool {
	var settled *delivery
	in := intent{result: api.Ack}
	if givesBack && len(w.held) > w.handlers {
		settled, in = w.held[len(w.held)-1], intent{result: api.Unstarted}
	} else if len(w.held) > 0 {
		settled = w.held[0]
	}
	w.held = slices.DeleteFunc(w.held, func(d *delivery) bool { return d == settled })
	slots := w.handlers
	if w.invitation.Invites() {
		slots += w.handlers * prefetchEach
	}
	if len(w.held) >= slots { // the invitation has ended, and the jobs that wait still fill the slots
		w.held = append(w.held, settled)
		return false
	}
	req := request{agent: w.agent, pinned: true, capsule: s.queue.prefetchCapsule(),
		headers: map[string]string{api.HeaderSlots: strconv.Itoa(slots), api.HeaderHandlers: strconv.Itoa(w.handlers)}}
	if settled != nil {
		req.body = encode([]api.Settlement{{Token: settled.Token, Result: in.result}})
	}
	p := s.sendPull(req, slots-len(w.held), prefetchLease, "&session="+w.session)
	p.handlers, w.invitation, w.held = w.handlers, p.invitation(), append(w.held, p.deliveries...)
	s.record(p.call, func(h *history) { h.pulls = append(h.pulls, p) })
	if settled != nil {
		st := p.settlementOf(settled, in)
		s.locked(func() { settled.settlements = append(settled.settlements, st) })
		w.followUp(s, settled, st)
	}
	return p.outcome == confirmed && len(w.held) > 0
}

// followUp repeats an ack whose outcome is unknown. A job that has not started is left to the end of the session instead.
func (w *prefetcher) followUp(s *session, d *delivery, st *settlement) {
	switch {
	case st.outcome == confirmed:
	case st.result == api.Ack:
		s.settleSince(st.began, w.agent, d, st.intent)
	default:
		s.locked(func() { d.pull.lostAt = cmp.Or(d.pull.lostAt, s.now()) })
	}
}

func (p *pull) invitation() api.Prefetch { return api.Prefetch(p.header.Get(api.HeaderPrefetch)) }

// checkInvitations checks that agents invite only workers that ask, and only where waiting jobs do no harm.
func (o *oracle) checkInvitations() {
	for _, p := range o.pulls {
		invitation := p.invitation()
		mayKeepOne := o.queue.keepsSpareSlots() && p.handlers >= minHandlersToKeepOne
		isKnown := invitation == api.PrefetchAll || invitation == api.PrefetchKeepOne && mayKeepOne
		if invitation != "" && (!isKnown || p.handlers == 0 || !o.queue.allowsPrefetch()) {
			o.report(promiseInvitation, p.to, nil, "a worker with %d handlers was invited with %q at %s", p.handlers, invitation, formatMoment(p.to))
		}
	}
}
