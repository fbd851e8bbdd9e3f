package agent

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/config"
)

// Reload applies a new configuration to the running agent, either completely or not at all. It can add queues and
// capsules (named lists of queues that workers serve), add queues to a capsule, and change most capsule settings and
// the drain timeout. It can also change a queue's settings. All agents share those, so package group decides when the
// change takes effect.
//
// Reload waits a few seconds for new queues to become usable. If NATS takes longer, the agent keeps trying and reports
// the problem. An error wraps [ErrReload], and names the settings that need a restart.
func (a *Agent) Reload(cfg *config.Config) error {
	var added []config.Queue
	var err error
	a.node.Reconfigure(func() { added, err = a.applyLocked(cfg) })
	a.metrics.Reloaded(err)
	if err != nil {
		a.reporter.SetReloadWarning("the last reload was refused, so the agent still has its old settings: " + err.Error())
		return err
	}
	a.reporter.SetReloadWarning("")
	a.node.AwaitQueues(a.node.Life, mapToStrings(added, queueName)...)
	a.log.Info("the configuration was reloaded")
	return nil
}

// applyLocked makes cfg the agent's configuration, and returns the queues that are new in cfg. Call it inside
// [node.Node.Reconfigure].
//
// It creates the agent's state for the new queues and capsules before it makes cfg visible. Other code that finds a
// name in the configuration, or in the definitions that all agents share, expects that state to exist.
func (a *Agent) applyLocked(cfg *config.Config) (added []config.Queue, err error) {
	old := a.node.Settings()
	cfg, kept := keepImplicitCapsules(old, cfg)
	if fixed := changesNeedingRestart(old, cfg); len(fixed) > 0 {
		return nil, fmt.Errorf("%w: %s cannot change while the agent runs; restart the agent, or revert the change", ErrReload, strings.Join(fixed, ", "))
	}
	added = slices.DeleteFunc(slices.Clone(cfg.Queues), func(q config.Queue) bool { return a.node.Member(q.Name) != nil })
	if a.node.Draining() && (len(added) > 0 || len(cfg.Capsules) > len(old.Capsules)) {
		return nil, fmt.Errorf("%w: the agent is draining, so queues and capsules cannot be added", ErrReload)
	}
	a.node.Client.SetQueues(cfg.Queues)
	a.node.Client.Streams.ExpectSizes(cfg)
	if err := a.node.GrowLocked(cfg); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrReload, err)
	}
	for _, q := range added {
		a.metrics.AddQueue(q)
		a.node.ForwardControls(q.Name) // the queue may have been paused through another agent
	}
	if ttl := cfg.Coordination.LeaseTTL; ttl != old.Coordination.LeaseTTL {
		a.log.Warn("coordination.lease_ttl changed with the replicas: existing single active consumers keep the old one until a restart", "lease_ttl", ttl.String())
	}
	a.startLeaderDuties(added)
	a.emitter.NoteReload() // first, so that an event that sees the new settings also waits for their subscriptions
	a.node.SetSettingsLocked(cfg)
	a.node.Group.Reload(cfg.Queues)
	a.reconciler.DefinitionsChanged() // new capsules need the definitions of old queues, too
	for _, name := range kept {
		a.log.Warn("the configuration no longer has this capsule, which keeps serving until the agent restarts: move its workers to the queue's new capsule", "capsule", name)
	}
	return added, nil
}

// keepImplicitCapsules keeps a reload from removing capsules that workers might still pull from. It returns a copy of
// cfg with those capsules added, and their names.
//
// A capsule is a named list of queues. Each queue gets an implicit capsule of the same name, unless a configured
// capsule lists the queue. So a new configuration that lists the queue in a capsule would drop the implicit one. The
// kept capsule gets the allow lists of the capsule that replaces it, so it admits no additional callers.
func keepImplicitCapsules(old, cfg *config.Config) (_ *config.Config, kept []string) {
	next, names := *cfg, mapToStrings(cfg.Capsules, capsuleName)
	for _, own := range old.Capsules {
		if !slices.Equal(own.Queues, []string{own.Name}) || slices.Contains(names, own.Name) {
			continue
		}
		if i := slices.IndexFunc(cfg.Capsules, func(c config.Capsule) bool { return slices.Contains(c.Queues, own.Name) }); i >= 0 {
			own.AllowUIDs, own.AllowGIDs = cfg.Capsules[i].AllowUIDs, cfg.Capsules[i].AllowGIDs
			next.Capsules = append(slices.Clip(next.Capsules), own)
			kept = append(kept, own.Name)
		}
	}
	return &next, kept
}

// RefusedReload records a failed reload in the metrics and in the status. Call it instead of [Agent.Reload] if the
// configuration file is unreadable or invalid.
func (a *Agent) RefusedReload(err error) {
	a.metrics.Reloaded(err)
	cause := err.Error()
	if invalid, ok := errors.AsType[*config.Invalid](err); ok && len(invalid.Problems) > 0 {
		cause, _, _ = strings.Cut(invalid.Problems[0].String(), "\n")
	}
	a.reporter.SetReloadWarning("the last reload was refused, and the next start will fail: correct the configuration, and reload it. The first problem is " + cause)
}

// changesNeedingRestart compares two configurations, and returns the names of the changed settings that a running agent
// cannot apply.
func changesNeedingRestart(old, new *config.Config) []string {
	var fixed []string
	check := func(name string, a, b any) {
		if !reflect.DeepEqual(a, b) {
			fixed = append(fixed, name)
		}
	}
	check("agent.id", old.Agent.ID, new.Agent.ID)
	check("agent.poll_interval", old.Agent.PollInterval, new.Agent.PollInterval)
	check("nats", old.NATS, new.NATS)
	check("listen", old.Listen, new.Listen)
	coordination := new.Coordination
	if coordination.Replicas != old.Coordination.Replicas {
		// Ignore both settings, because they are derived from the queues unless lease_ttl is set explicitly.
		// applyLocked warns about a changed TTL.
		coordination.Replicas, coordination.LeaseTTL = old.Coordination.Replicas, old.Coordination.LeaseTTL
	}
	coordination.LeaseTTLSet = old.Coordination.LeaseTTLSet // writing the value in force is no change
	check("coordination", old.Coordination, coordination)
	check("log", old.Log, new.Log)
	check("metrics", old.Metrics, new.Metrics)
	check("readiness", old.Readiness, new.Readiness)
	check("outbox", old.Outbox, new.Outbox)
	checkNoneRemoved := func(what string, before, after []string) {
		if gone := slices.DeleteFunc(slices.Clone(before), func(name string) bool { return slices.Contains(after, name) }); len(gone) > 0 {
			fixed = append(fixed, what+" (gone: "+strings.Join(gone, ", ")+")")
		}
	}
	queues, capsules := mapToStrings(new.Queues, queueName), mapToStrings(new.Capsules, capsuleName)
	checkNoneRemoved("the existing queues", mapToStrings(old.Queues, queueName), queues)
	checkNoneRemoved("the existing capsules", mapToStrings(old.Capsules, capsuleName), capsules)
	for _, q := range old.Queues {
		if i := slices.Index(queues, q.Name); i >= 0 {
			check("storage.type of queue "+q.Name, q.Storage.Type, new.Queues[i].Storage.Type)
		}
	}
	for _, c := range old.Capsules {
		if i := slices.Index(capsules, c.Name); i >= 0 {
			checkNoneRemoved("the existing queues of capsule "+c.Name, c.Queues, new.Capsules[i].Queues)
			check("consumer_priority of capsule "+c.Name, c.ConsumerPriority, new.Capsules[i].ConsumerPriority)
			check("single_active_consumer of capsule "+c.Name, c.SingleActiveConsumer, new.Capsules[i].SingleActiveConsumer)
		}
	}
	return fixed
}

func queueName(q config.Queue) string { return q.Name }

func capsuleName(c config.Capsule) string { return c.Name }

// mapToStrings returns the result of toString for each item of list.
func mapToStrings[T any](list []T, toString func(T) string) (all []string) {
	for _, item := range list {
		all = append(all, toString(item))
	}
	return all
}
