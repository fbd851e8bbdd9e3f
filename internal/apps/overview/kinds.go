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
// number of rows, and the paused kinds. If one kind fails and another is slow, it returns the slow one.
func addKinds(q *api.QueueOverview, status *api.QueueStatus, resumed resumes, rows int) (second *api.Culprit) {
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
	if q.Culprit = cmp.Or(failing, slow); slow != nil && slow.Kind != q.Culprit.Kind {
		return slow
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

// blameForFailures names the kind that has most of the failures and fails far more often than other jobs, or returns nil.
// Of a kind that was paused, only the attempts since its resume count.
func blameForFailures(status *api.QueueStatus, resumed resumes) *api.Culprit {
	all := recentOf(status.Usage)
	failures := func(k api.KindStat) float64 {
		if r, ok := resumed[k.Kind]; ok {
			return r.recent.failed
		}
		return recentOfKind(k, all).failed
	}
	k := slices.MaxFunc(status.Kinds, func(a, b api.KindStat) int { return cmp.Compare(failures(a), failures(b)) })
	own, rest := splitByKind(k, status)
	rate := k.FailureRate
	for _, one := range status.Kinds {
		if r, ok := resumed[one.Kind]; ok && one.Kind == k.Kind {
			own, rate = r.recent, min(ratio(r.recent.failed, r.recent.ended), 1)
		} else if ok {
			rest = rest.minus(recentOfKind(one, all)).plus(r.recent)
		}
	}
	total := own.plus(rest)
	notable := total.failed >= max(notableFailures, notableFailureRate*total.ended)
	standsOut := rest.ended >= 1 && rate > hogFactor*rest.failed/rest.ended
	if k.Kind == api.OtherKinds || !notable || !standsOut || own.failed < explainingPart*total.failed {
		return nil
	}
	return &api.Culprit{Kind: k.Kind, Says: fmt.Sprintf("the kind %s causes %.0f%% of the failures, and %.0f%% of its attempts fail",
		k.Kind, 100*own.failed/total.failed, 100*rate)}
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
