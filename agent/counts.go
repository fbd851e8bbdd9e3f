package agent

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// queueStatus returns what a queue holds, as its leader knows it, with at most keys tenants.
func (a *Agent) queueStatus(ctx context.Context, def config.Queue, keys int) (*api.QueueStatus, error) {
	lasting := func(p api.Problem) bool { return time.Since(p.Since) > problemInterval }
	if slices.ContainsFunc(a.problems.Of(def.Name), lasting) && a.seat(def.Name).Position().Leader == "" {
		return nil, a.leaderSilent(def.Name) // no ordinary failover: waiting would only hold up the other queues' numbers
	}
	answer, err := a.askLeader(ctx, def.Name, leader.Do{Numbers: &keys, Delayed: true})
	if err != nil {
		return nil, err
	}
	later := answer.Delayed
	if len(later) != def.Levels { // the leader is an older version, follows another definition, or could not count
		if later, err = a.client.Delays.Counts(ctx, def); err != nil {
			return nil, err
		}
	}
	q := statusOf(def, answer.Numbers, later)
	q.Leader, q.Advice = answer.Leader, adviceOn(def, q)
	for _, k := range answer.Numbers.Busiest {
		q.Busiest = append(q.Busiest, a.keyStat(def, k))
	}
	for _, k := range answer.Numbers.Keys {
		q.Keys = append(q.Keys, a.keyStat(def, k))
	}
	q.Dead, err = a.client.Dead.Count(ctx, def.Name)
	return q, err
}

// statusOf shows a queue's numbers, by the levels of def. While a new definition spreads, the leader may count by more levels or by fewer.
// delayed are the messages for later, by level: like what backs off, they are not to be had now.
func statusOf(def config.Queue, n *queue.Numbers, delayed []uint64) *api.QueueStatus {
	q := &api.QueueStatus{
		QueueSummary: api.QueueSummary{Name: def.Name, Levels: def.Levels, Bytes: n.Bytes, HeldBack: append([]api.HeldBack{}, n.Held...)},
		LevelStats:   make([]api.LevelStat, def.Levels), Keys: []api.KeyStat{}, KeysTotal: n.Total, Lost: n.Lost,
	}
	for i, l := range n.Levels {
		one := &q.LevelStats[min(i, def.Levels-1)]
		one.Waiting, one.InFlight, one.Delayed = one.Waiting+uint64(l.Waiting), one.InFlight+uint64(l.InFlight), one.Delayed+uint64(l.Later)
		if n.Usage == nil { // an older leader does not know what could run
			l.Runnable = l.Waiting
		}
		one.Runnable, one.Usage = one.Runnable+uint64(l.Runnable), l.Usage
		q.Runnable += uint64(l.Runnable)
		q.Stored += uint64(l.Waiting + l.InFlight + l.Later)
		if !l.Oldest.IsZero() {
			one.OldestAgeSeconds = max(one.OldestAgeSeconds, time.Since(l.Oldest).Seconds())
		}
	}
	for i := range q.LevelStats {
		l := &q.LevelStats[i]
		l.Priority, l.Delayed = i, l.Delayed+delayed[i]
		if i < len(def.LevelNames) {
			l.Name = def.LevelNames[i]
		}
		q.Waiting, q.InFlight, q.Delayed = q.Waiting+l.Waiting, q.InFlight+l.InFlight, q.Delayed+l.Delayed
		q.OldestAgeSeconds = max(q.OldestAgeSeconds, l.OldestAgeSeconds)
	}
	if q.Usage = n.Usage; n.Usage == nil {
		q.OldestRunnableSeconds = q.OldestAgeSeconds
	} else if !n.OldestRunnable.IsZero() {
		q.OldestRunnableSeconds = max(time.Since(n.OldestRunnable).Seconds(), 0)
	}
	if n.Suggestion != "" {
		q.Warnings = append(q.Warnings, n.Suggestion)
	}
	return q
}

// askLeader asks a queue's leader. While there is none, it asks again for as long as a change of leaders may take.
func (a *Agent) askLeader(ctx context.Context, name string, d leader.Do) (*leader.Answer, error) {
	const patience, pause = 4 * time.Second, 20 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		answer, err := a.seat(name).Do(ctx, d)
		if err == nil {
			return answer, nil
		}
		if lost, ok := ctx.Value(lostAnswerKey{}).(*atomic.Bool); ok && errors.Is(err, leader.ErrAnswerLost) {
			lost.Store(true)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, a.leaderSilent(name)
		}
	}
}

type lostAnswerKey struct{}

// noteLostAnswers returns a context in which askLeader notes that it has repeated a request which a leader may have carried out. The
// last answer does not count what the earlier request did.
func noteLostAnswers(ctx context.Context) (context.Context, *atomic.Bool) {
	lost := new(atomic.Bool)
	return context.WithValue(ctx, lostAnswerKey{}, lost), lost
}

// errCountUnknown answers a cancellation or a purge that has found nothing, perhaps because its first try had worked.
var errCountUnknown = &api.Error{
	Code:    api.CodeOutcomeUnknown,
	Message: "the leader's first answer was lost, and nothing is left to remove: jobs may have been removed, or may have ended before",
}

// purge finishes what waits, and with Cancel what apps have, part by part. It returns what was finished, also before an error.
func (a *Agent) purge(ctx context.Context, name string, p leader.Purge) (done leader.Answer, err error) {
	if p.Until == 0 {
		p.Until, _ = a.client.LastSeq(ctx, name) // without it, the leader takes the newest that it knows
	}
	for most := p.Most; ; p.Most = max(most-done.Removed-done.Running, 0) {
		answer, err := a.askLeader(ctx, name, leader.Do{Purge: &p})
		if err != nil {
			return done, err
		}
		done.Removed, done.Running, done.Until = done.Removed+answer.Removed, done.Running+answer.Running, answer.Until
		if answer.Next == 0 || most > 0 && done.Removed+done.Running >= most {
			return done, nil
		}
		p.Until, p.From = answer.Until, answer.Next
	}
}

// peek looks at waiting messages, through the queue's leader.
func (a *Agent) peek(ctx context.Context, def config.Queue, p leader.Peek) ([]api.Peeked, error) {
	answer, err := a.askLeader(ctx, def.Name, leader.Do{Peek: &p})
	if err != nil {
		return nil, err
	}
	found := make([]api.Peeked, 0, len(answer.Taken))
	for i := range answer.Taken {
		found = append(found, a.client.Taken(def.Name, &answer.Taken[i], 0, time.Time{}, nil).Peeked(def.Limits.MaxPayload))
	}
	return found, nil
}
