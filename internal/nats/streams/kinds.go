package streams

import (
	"slices"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/rights"
)

// planners holds the function that returns the JetStream settings for each kind of stream. A restore also calls it for
// queues that do not need the stream.
var planners = map[rights.Kind]func(*Streams, config.Queue) plan{
	rights.KindJobs:        (*Streams).queuePlan,
	rights.KindJournal:     (*Streams).journalPlan,
	rights.KindDelayed:     (*Streams).delayedPlan,
	rights.KindDeadLetters: (*Streams).deadLetterPlan,
	rights.KindHistory:     (*Streams).historyPlan,
	rights.KindSchedules:   (*Streams).schedulePlan,
	rights.KindSteps:       (*Streams).stepPlan,
}

var (
	// setupOrder is the order in which a queue's streams are created and audited. The journal comes first, so that its
	// first records are written before anything can fill the server's store.
	setupOrder = kindsStartingWith(rights.KindJournal)
	// checkOrder is the order in which [Streams.Check] reports the problems of a queue's streams.
	checkOrder = kindsStartingWith(rights.KindJobs, rights.KindDeadLetters, rights.KindDelayed)
)

// kindsStartingWith returns the given kinds, followed by all other kinds in the order of [rights.Kinds].
func kindsStartingWith(first ...rights.Kind) []rights.Kind {
	rest := slices.DeleteFunc(rights.Kinds(), func(k rights.Kind) bool { return slices.Contains(first, k) })
	return slices.Concat(first, rest)
}

// plans returns the desired configuration of each stream that the queue needs, in the order in which the streams are
// created.
func (s *Streams) plans(q config.Queue) (list []plan) {
	for _, kind := range setupOrder {
		if kind.NeededBy(q) {
			list = append(list, planners[kind](s, q))
		}
	}
	return list
}

// requiredPlans returns the desired configuration of each stream without which the queue cannot start. Unlike
// [Streams.plans], it omits the streams that are set up on demand; see [Streams.EnsureSchedules].
func (s *Streams) requiredPlans(q config.Queue) (list []plan) {
	for _, kind := range setupOrder {
		if kind.NeededBy(q) && !kind.OnDemand() {
			list = append(list, planners[kind](s, q))
		}
	}
	return list
}
