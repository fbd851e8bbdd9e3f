package agent

import (
	"context"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/controls"
	"github.com/fairlead/fairlead/agent/internal/service/apierror"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/config"
)

func (e engine) Status() *api.AgentStatus {
	e.refreshReplicas()
	return e.knownStatus()
}

// knownStatus returns the status without asking a server.
func (a *Agent) knownStatus() *api.AgentStatus {
	s := &api.AgentStatus{
		Agent: a.settings().Agent.ID, Version: a.o.Version, State: a.State(), PID: os.Getpid(), StartedAt: a.started.UTC(),
		UptimeSeconds: time.Since(a.started).Seconds(),
		Broker:        a.client.Connection(), Capsules: []api.CapsuleStatus{}, Peers: []api.Peer{}, Warnings: a.warnings(),
	}
	s.Durability = a.storage.Report(a.group.Definitions(), a.settings().NATS.Embedded)
	s.Problems = a.allProblems()
	s.Warnings = append(s.Warnings, problemWarnings(s.Problems)...)
	a.describeSubscriptions(s)
	written := a.settings().Capsules
	r := a.roster.Load() // second, because it has all that the settings have
	for _, cc := range slices.Concat(written, r.AdHoc()) {
		st := r.Capsule(cc.Name).Status()
		st.Queues = a.capsuleQueues(cc, st)
		if last := len(s.Capsules) - 1; last >= 0 && s.Capsules[last].Name == cc.Name { // another part of an ad hoc one
			s.Capsules[last].Queues = append(s.Capsules[last].Queues, st.Queues...)
			continue
		}
		s.Capsules = append(s.Capsules, st.CapsuleStatus)
	}
	for _, p := range a.group.Peers() {
		if slices.ContainsFunc(p.Queues, func(queue string) bool { return a.seat(queue) != nil }) {
			s.Peers = append(s.Peers, api.Peer{
				Agent: p.Agent, Capsule: p.Name, Queues: p.Queues, ConsumerPriority: p.ConsumerPriority, Demand: p.Demand,
				AgeSeconds: p.Age.Seconds(),
			})
		}
	}
	return s
}

func (a *Agent) warnings() []string {
	_, pending := a.client.Streams.Pending()
	all := slices.Concat([]string{*a.warn.Load()}, a.addressWarnings, a.client.Missing(), []string{a.client.SubscriptionWarning(), a.client.OldServer()}, pending, a.group.Warnings())
	all = append(all, a.client.Streams.Replicas.Warnings(a.group.Definitions())...)
	for _, def := range a.group.Definitions() {
		all = append(all, a.sourceProblems(def.Name)...)
		if seat := a.seat(def.Name); seat != nil {
			all = append(all, seat.Position().Suggestion)
		}
		all = append(all, a.upgradeNotice(def.Name)...)
		all = append(all, a.scheduleWarnings(&def)...)
	}
	return slices.DeleteFunc(all, empty)
}

// Queues asks all leaders at once, so a queue that does not answer costs one timeout and hides no other queue.
func (e engine) Queues(ctx context.Context) (*api.QueueList, error) {
	defs := e.group.Definitions()
	list := &api.QueueList{Queues: make([]api.QueueSummary, len(defs))}
	var asking sync.WaitGroup
	for i, def := range defs {
		asking.Go(func() { list.Queues[i] = e.summary(ctx, def) })
	}
	asking.Wait()
	if c := e.client.Connection(); !c.Connected {
		return nil, &api.Error{Code: api.CodeBroker, Message: withCause("NATS cannot be reached", c.LastError)}
	}
	return list, ctx.Err()
}

// summary returns a queue's line of the list. If the queue cannot be counted, the line says why.
func (a *Agent) summary(ctx context.Context, def config.Queue) api.QueueSummary {
	s := api.QueueSummary{Name: def.Name, Levels: def.Levels, HeldBack: []api.HeldBack{}, Unknown: true}
	asked := time.Now().UTC()
	q, err := a.queueStatus(ctx, def, 0)
	if err == nil {
		s = q.QueueSummary
	}
	_, s.Paused = a.controls.Get(controls.Pause(def.Name, nil))
	s.Problems = a.problems.Of(def.Name)
	if err != nil && len(s.Problems) == 0 {
		s.Problems = []api.Problem{{Queue: def.Name, Reason: "no_answer", Message: err.Error(), Since: asked}}
	}
	return s
}

func (e engine) Queue(ctx context.Context, name string, keys int) (*api.QueueStatus, error) {
	def, _ := e.followed(name)
	q, err := e.queueStatus(ctx, def, keys)
	if err != nil {
		return nil, apierror.Broker(err)
	}
	set := e.controls.Queue(name)
	q.Definition, q.Limits, q.Paused, q.Controls = def, limits(def), set.Paused != nil, set
	q.Problems = e.problems.Of(name)
	q.Warnings = slices.Concat(problemWarnings(q.Problems), withoutEffect(def, set), e.sourceProblems(name), q.Warnings, e.upgradeNotice(name))
	e.describeSchedules(&def, q)
	subscription, warnings := e.subscription(&def)
	q.Subscription, q.Warnings = subscription, append(q.Warnings, warnings...)
	return q, nil
}

// limits shows the limits of a definition as numbers, under their names in the file.
func limits(def config.Queue) map[string]any {
	l := def.Limits
	return map[string]any{
		"max_messages": l.MaxMessages, "max_bytes": l.MaxBytes, "max_messages_per_key": l.MaxMessagesPerKey,
		"max_payload": l.MaxPayload, "overflow": l.Overflow, "in_flight": l.InFlight, "rate": l.Rate.String(),
		"max_delayed_per_key": l.MaxDelayedPerKey, "burst": l.Burst, "headroom": l.Headroom, "cost_rate": l.CostRate.String(),
		"max_schedules_per_key": l.MaxSchedulesPerKey,
	}
}

func (e engine) Peek(ctx context.Context, queue string, most int, priority *int, key *string) (*api.PeekList, error) {
	def, _ := e.group.Definition(queue)
	found, err := e.peek(ctx, def, leader.Peek{Max: most, Level: priority, Key: key, Sure: true})
	return &api.PeekList{Messages: found}, apierror.Broker(err)
}
