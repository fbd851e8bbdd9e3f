package overview

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// Failures need an explanation once a queue has this many recent ones, and they are this part of its attempts.
	notableFailures    = 5
	notableFailureRate = 0.05
	// explainingPart is the part of the failures, or of a kind's worker time, from which one source explains them.
	explainingPart = 0.8
	// dominantShare is the part of the worker time from which a kind with long jobs explains a backlog.
	dominantShare = 0.6
)

// addKinds fills in the kinds of the overview q, whose tenants must be classified already. It lists about the given
// number of rows, and the paused kinds. It returns the kinds to blame beside the overview's one culprit.
func addKinds(q *api.QueueOverview, status *api.QueueStatus, resumed resumes, rows int) (others []api.Culprit) {
	total := recentOf(status.Usage)
	q.KindsTotal = len(status.Kinds)
	if q.KindsTotal == 0 {
		return nil
	}
	byFailures := slices.SortedStableFunc(slices.Values(status.Kinds), func(a, b api.KindStat) int {
		return cmp.Compare(recentOfKind(b, total).failed, recentOfKind(a, total).failed)
	})
	for i, k := range status.Kinds { // jobs that fail fast take little worker time
		if i < rows || k.Paused || k.Failed > 0 && slices.Contains(byFailures[:min(LeastRows, len(byFailures))], k) {
			q.Kinds = append(q.Kinds, k)
		}
	}
	failing, slow := blameForFailures(status, resumed), blameForTime(status.Kinds[0], status, resumed, q.Noisy)
	if q.Culprit = slow; len(failing) != 1 { // of several failing kinds, none explains the failures alone
		return slices.DeleteFunc(failing, func(c api.Culprit) bool { return slow != nil && c.Kind == slow.Kind })
	}
	if q.Culprit = &failing[0]; slow != nil && slow.Kind != q.Culprit.Kind {
		return []api.Culprit{*slow}
	}
	return nil
}

// recentOfKind estimates a kind's recent usage from its ratios, and from the usage of the whole queue. A ratio alone
// would not do, because it keeps its value long after the kind's last job.
func recentOfKind(k api.KindStat, total recentUsage) recentUsage {
	r := recentUsage{held: k.Share * total.held, ended: min(float64(k.Ended), total.ended)}
	if k.MeanSeconds > 0 {
		r.ended = min(r.ended, r.held/k.MeanSeconds)
	}
	r.failed = r.ended * k.FailureRate
	return r
}

// splitByKind returns the recent usage of the kind k, and that of all other jobs, including those without a kind.
func splitByKind(k api.KindStat, status *api.QueueStatus) (own, rest recentUsage) {
	total := recentOf(status.Usage)
	var listed recentUsage
	for _, other := range status.Kinds {
		if other.Kind != k.Kind {
			listed = listed.plus(recentOfKind(other, total))
		}
	}
	rest = total.minus(recentOfKind(k, total))
	rest.ended, rest.failed = max(rest.ended, listed.ended), max(rest.failed, listed.failed) // running jobs inflate k's estimate
	return total.minus(rest), rest
}

// failingKind is what one kind has done recently, and the part of its attempts that fail.
type failingKind struct {
	name string
	own  recentUsage
	rate float64
}

// rankByFailures returns the kinds, those with the most recent failures first, and the usage of all jobs. Of a kind that was
// paused, only the attempts since its resume count.
func rankByFailures(status *api.QueueStatus, resumed resumes) (kinds []failingKind, total recentUsage) {
	total = recentOf(status.Usage)
	for _, k := range status.Kinds {
		own, _ := splitByKind(k, status)
		one := failingKind{k.Kind, own, k.FailureRate}
		if r, ok := resumed[k.Kind]; ok {
			one.own, one.rate = r.recent, min(ratio(r.recent.failed, r.recent.ended), 1)
			total = total.minus(own).plus(r.recent)
		}
		kinds = append(kinds, one)
	}
	slices.SortStableFunc(kinds, func(a, b failingKind) int { return cmp.Compare(b.own.failed, a.own.failed) })
	return kinds, total
}

// blameForFailures names the fewest kinds that have most of the failures, if each fails far more often than the other jobs.
func blameForFailures(status *api.QueueStatus, resumed resumes) (culprits []api.Culprit) {
	kinds, total := rankByFailures(status, resumed)
	rest, blamed := total, 0
	isExplained := func() bool { return total.failed-rest.failed >= explainingPart*total.failed }
	for ; blamed < len(kinds) && !isExplained(); blamed++ {
		rest = rest.minus(kinds[blamed].own)
	}
	if total.failed < max(notableFailures, notableFailureRate*total.ended) || !isExplained() || rest.ended < 1 {
		return nil
	}
	for _, k := range kinds[:blamed] {
		if k.name == api.OtherKinds || k.rate <= hogFactor*rest.failed/rest.ended {
			return nil
		}
		culprits = append(culprits, api.Culprit{Kind: k.name, Says: fmt.Sprintf("the kind %s causes %.0f%% of the failures, and %.0f%% of its attempts fail",
			k.name, 100*k.own.failed/total.failed, 100*k.rate)})
	}
	return culprits
}

// blameForTime names k if its long jobs take most of the worker time while jobs wait, or returns nil.
func blameForTime(k api.KindStat, status *api.QueueStatus, resumed resumes, noisy api.TenantsOverview) *api.Culprit {
	own, rest := splitByKind(k, status)
	dominates := k.Running > 0 && k.Share >= dominantShare && own.held >= hogSeconds
	jobSeconds := max(k.MeanSeconds, ratio(own.held, own.ended+float64(k.Running))) // the mean misses jobs that hang
	if r, ok := resumed[k.Kind]; ok {
		jobSeconds = ratio(r.recent.held, r.recent.ended+float64(k.Running)) // 0 while it is paused
	}
	standsOut := rest.ended >= 1 && jobSeconds > hogFactor*rest.held/rest.ended
	if k.Kind == api.OtherKinds || !anyUnpausedWaits(status) || !dominates || !standsOut {
		return nil
	}
	return &api.Culprit{
		Kind: k.Kind, OneTenant: noisy.Tenants == 1 && noisy.Work.TimeShare >= explainingPart*k.Share,
		Says: fmt.Sprintf("the kind %s takes %.0f%% of the worker time, with %d of %d running jobs", k.Kind, 100*k.Share, k.Running, status.InFlight),
	}
}

// anyUnpausedWaits reports whether any job waits whose tenant is not paused.
func anyUnpausedWaits(status *api.QueueStatus) bool {
	waiting := status.Waiting
	for _, k := range status.Keys {
		if k.Paused {
			waiting -= min(k.Waiting, waiting)
		}
	}
	return waiting > 0
}
