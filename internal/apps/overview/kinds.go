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
// number of rows, and the paused kinds.
func addKinds(q *api.QueueOverview, status *api.QueueStatus, rows int) {
	total := recentOf(status.Usage)
	q.KindsTotal = len(status.Kinds)
	if q.KindsTotal == 0 {
		return
	}
	byFailures := slices.SortedStableFunc(slices.Values(status.Kinds), func(a, b api.KindStat) int {
		return cmp.Compare(recentOfKind(b, total).failed, recentOfKind(a, total).failed)
	})
	for i, k := range status.Kinds { // jobs that fail fast take little worker time
		if i < rows || k.Paused || k.Failed > 0 && slices.Contains(byFailures[:min(LeastRows, len(byFailures))], k) {
			q.Kinds = append(q.Kinds, k)
		}
	}
	q.Culprit = cmp.Or(blameForFailures(byFailures[0], status), blameForTime(status.Kinds[0], status, q.Noisy))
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

// blameForFailures names k if it has most of the failures and fails far more often than other jobs, or returns nil.
func blameForFailures(k api.KindStat, status *api.QueueStatus) *api.Culprit {
	own, rest := splitByKind(k, status)
	total := own.plus(rest)
	notable := total.failed >= max(notableFailures, notableFailureRate*total.ended)
	standsOut := rest.ended >= 1 && k.FailureRate > hogFactor*rest.failed/rest.ended
	if k.Kind == api.OtherKinds || !notable || !standsOut || own.failed < explainingPart*total.failed {
		return nil
	}
	return &api.Culprit{Kind: k.Kind, Says: fmt.Sprintf("the kind %s causes %.0f%% of the failures, and %.0f%% of its attempts fail",
		k.Kind, 100*own.failed/total.failed, 100*k.FailureRate)}
}

// blameForTime names k if its long jobs take most of the worker time while jobs wait, or returns nil.
func blameForTime(k api.KindStat, status *api.QueueStatus, noisy api.TenantsOverview) *api.Culprit {
	own, rest := splitByKind(k, status)
	dominates := k.Running > 0 && k.Share >= dominantShare && own.held >= hogSeconds
	jobSeconds := max(k.MeanSeconds, ratio(own.held, own.ended+float64(k.Running))) // the mean misses jobs that hang
	standsOut := rest.ended >= 1 && jobSeconds > hogFactor*rest.held/rest.ended
	if k.Kind == api.OtherKinds || status.Waiting == 0 || !dominates || !standsOut {
		return nil
	}
	return &api.Culprit{
		Kind: k.Kind, OneTenant: noisy.Tenants == 1 && noisy.Work.TimeShare >= explainingPart*k.Share,
		Says: fmt.Sprintf("the kind %s takes %.0f%% of the worker time, with %d of %d running jobs", k.Kind, 100*k.Share, k.Running, status.InFlight),
	}
}
