package agent

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/service/node/leadercall"
	"github.com/fairlead/fairlead/agent/internal/service/status/counts"
	"github.com/fairlead/fairlead/agent/leader"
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
	delayed, err := counts.Delayed(ctx, a.client.Delays, def, answer.Delayed)
	if err != nil {
		return nil, err
	}
	q := counts.Status(def, answer.Numbers, delayed)
	q.Leader, q.Advice = answer.Leader, counts.Advice(def, q)
	for _, k := range answer.Numbers.Busiest {
		q.Busiest = append(q.Busiest, a.keyStat(def, k))
	}
	for _, k := range answer.Numbers.Keys {
		q.Keys = append(q.Keys, a.keyStat(def, k))
	}
	q.Dead, err = a.client.Dead.Count(ctx, def.Name)
	return q, err
}

// countDelayed counts a queue's delayed jobs by level, for the leader. It returns nil if that fails.
func (a *Agent) countDelayed(name string) []uint64 {
	def, _ := a.followed(name)
	return counts.DelayedAtLeader(a.background, a.client.Delays, def)
}

// askLeader asks a queue's leader. While there is none, it asks again for as long as a change of leaders may take.
func (a *Agent) askLeader(ctx context.Context, name string, d leader.Do) (*leader.Answer, error) {
	answer, ok := leadercall.Ask(ctx, a.seat(name).Do, d)
	if !ok {
		return nil, a.leaderSilent(name)
	}
	return answer, nil
}

// purge is [leadercall.Purge] for a queue. Unless p says otherwise, it spares the jobs that are published from now on.
func (a *Agent) purge(ctx context.Context, name string, p leader.Purge) (leader.Answer, error) {
	if p.Until == 0 {
		p.Until, _ = a.client.LastSeq(ctx, name) // without it, the leader takes the newest that it knows
	}
	ask := func(ctx context.Context, d leader.Do) (*leader.Answer, error) { return a.askLeader(ctx, name, d) }
	return leadercall.Purge(ctx, ask, p)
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
