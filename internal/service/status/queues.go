package status

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/records/controls"
	"github.com/fairlead/fairlead/internal/service/apierror"
	"github.com/fairlead/fairlead/internal/service/node"
)

// Queues returns a summary of every queue. It asks all leaders concurrently, so a leader that does not answer costs one
// timeout and does not affect the other summaries.
func (rep *Reporter) Queues(ctx context.Context) (*api.QueueList, error) {
	defs := rep.node.Group.Definitions()
	list := &api.QueueList{Queues: make([]api.QueueSummary, len(defs))}
	var asking sync.WaitGroup
	for i, def := range defs {
		asking.Go(func() { list.Queues[i] = rep.summary(ctx, def) })
	}
	asking.Wait()
	if c := rep.node.Client.Connection(); !c.Connected {
		return nil, &api.Error{Code: api.CodeBroker, Message: node.WithCause("NATS cannot be reached", c.LastError)}
	}
	return list, ctx.Err()
}

// summary returns one queue's entry for the queue list. If the job counts are unavailable, the entry is marked Unknown
// and its problems say why.
func (rep *Reporter) summary(ctx context.Context, def config.Queue) api.QueueSummary {
	s := api.QueueSummary{Name: def.Name, Levels: def.Levels, HeldBack: []api.HeldBack{}, Unknown: true}
	asked := time.Now().UTC()
	q, err := rep.queueStatus(ctx, def, 0)
	if err == nil {
		s = q.QueueSummary
	}
	_, s.Paused = rep.node.Controls.Get(controls.Pause(def.Name, nil))
	s.Problems = rep.node.Problems.Of(def.Name)
	if err != nil && len(s.Problems) == 0 {
		s.Problems = []api.Problem{{Queue: def.Name, Reason: "no_answer", Message: err.Error(), Since: asked}}
	}
	return s
}

// Queue returns the full status of the named queue. The keys argument is the maximum number of tenants to list.
func (rep *Reporter) Queue(ctx context.Context, name string, keys int) (*api.QueueStatus, error) {
	def, _ := rep.node.Definition(name)
	q, err := rep.queueStatus(ctx, def, keys)
	if err != nil {
		return nil, apierror.Broker(err)
	}
	set := rep.node.Controls.Queue(name)
	q.Definition, q.Limits, q.Paused, q.Controls = def, limits(def), set.Paused != nil, set
	for _, p := range set.PausedKinds {
		if !slices.ContainsFunc(q.Kinds, func(k api.KindStat) bool { return k.Kind == p.Kind }) {
			q.Kinds = append(q.Kinds, api.KindStat{Kind: p.Kind, Paused: true})
		}
	}
	q.Problems = rep.node.Problems.Of(name)
	q.Warnings = slices.Concat(node.ProblemWarnings(q.Problems), ineffectiveControlWarnings(def, set), rep.reconciler.SourceProblems(name), q.Warnings, rep.leaderWarnings(name))
	q.Warnings = append(q.Warnings, rep.node.Client.Streams.SizeWarnings(name)...)
	rep.scheduler.DescribeSchedules(&def, q)
	subscription, warnings := rep.emitter.SubscriptionStatus(&def)
	q.Subscription, q.Warnings = subscription, append(q.Warnings, warnings...)
	return q, nil
}

// QueueWithStreams is like [Reporter.Queue], but also asks NATS for the use and the size of each stream.
func (rep *Reporter) QueueWithStreams(ctx context.Context, name string, keys int) (*api.QueueStatus, error) {
	q, err := rep.Queue(ctx, name, keys)
	if err == nil {
		def, _ := rep.node.Definition(name)
		q.Streams = rep.node.Client.Streams.Usage(ctx, def)
		q.Warnings = append(q.Warnings, fullStepsWarnings(def, q.Streams)...)
	}
	return q, err
}

// limits returns a queue's limits, keyed by their names in the configuration file.
func limits(def config.Queue) map[string]any {
	l := def.Limits
	return map[string]any{
		"max_messages": l.MaxMessages, "max_bytes": l.MaxBytes, "max_messages_per_key": l.MaxMessagesPerKey,
		"max_payload": l.MaxPayload, "overflow": l.Overflow, "in_flight": l.InFlight, "rate": l.Rate.String(),
		"max_delayed_per_key": l.MaxDelayedPerKey, "burst": l.Burst, "headroom": l.Headroom, "cost_rate": l.CostRate.String(), "cost_burst": l.CostBurst,
		"max_schedules_per_key": l.MaxSchedulesPerKey,
	}
}

// Peek returns up to the given number of waiting jobs, without delivering them. A non-nil priority selects one priority
// level, and a non-nil key selects one tenant.
func (rep *Reporter) Peek(ctx context.Context, queue string, most int, priority *int, key *string) (*api.PeekList, error) {
	def, _ := rep.node.Group.Definition(queue)
	found, err := rep.node.Peek(ctx, def, leader.Peek{Max: most, Level: priority, Key: key, Sure: true})
	return &api.PeekList{Messages: found}, apierror.Broker(err)
}

// queueStatus asks a queue's leader for its job counts, and adds the counts of delayed jobs and dead letters. The keys
// argument is the maximum number of tenants to list.
func (rep *Reporter) queueStatus(ctx context.Context, def config.Queue, keys int) (*api.QueueStatus, error) {
	lasting := func(p api.Problem) bool { return time.Since(p.Since) > node.ProblemInterval }
	if slices.ContainsFunc(rep.node.Problems.Of(def.Name), lasting) && rep.node.Member(def.Name).Position().Leader == "" {
		// This is no ordinary failover, so waiting for a leader would only delay the other queues' results.
		return nil, rep.node.LeaderUnavailableError(def.Name)
	}
	answer, err := rep.node.AskLeader(ctx, def.Name, leader.Do{Numbers: &keys, Delayed: true})
	if err != nil {
		return nil, err
	}
	delayed, err := rep.node.DelayedCounts(ctx, def, answer.Delayed)
	if err != nil {
		return nil, err
	}
	q := statusOf(def, answer.Numbers, delayed)
	q.Leader, q.Advice = answer.Leader, adviceFor(def, q)
	q.MemoryNeededBytes, q.StoppedBy, q.DeadDropped = answer.Numbers.MemoryNeeded, answer.Numbers.StoppedBy, answer.Numbers.DeadDropped
	q.FailedWaiting = answer.Numbers.FailedWaiting
	q.JournalRequires, q.AtShare, q.Kinds = answer.Requires, answer.AtShare, answer.Numbers.Kinds
	for _, k := range answer.Numbers.Busiest {
		q.Busiest = append(q.Busiest, rep.KeyStat(def, k))
	}
	for _, k := range answer.Numbers.Keys {
		q.Keys = append(q.Keys, rep.KeyStat(def, k))
	}
	q.Dead, err = rep.node.Client.Dead.Count(ctx, def.Name)
	return q, err
}

// fullStepsWarnings warns if the stream of steps is nearly full. With shared storage, jobs pause instead of failing, and
// the leader warns of that.
func fullStepsWarnings(def config.Queue, streams []api.StreamUsage) (warnings []string) {
	for _, s := range streams {
		nearlyFull := s.MaxBytes > 0 && s.Bytes >= s.MaxBytes/8*7
		if nearlyFull && s.Setting == "storage.step_bytes" && !def.FairShare.Storage {
			warnings = append(warnings, "the stream of steps is nearly full, and a step that does not fit fails its attempt. "+
				"Raise storage.step_bytes. Dead letters keep their steps until you run fairlead dead purge "+def.Name)
		}
	}
	return warnings
}
