package agent

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/config"
)

// Reload takes over a file while running: whole, or not at all. Queues' definitions can change (they come into force by
// the rules of the group), and so can concurrency and lease of capsules and the drain timeout. An error wraps [ErrReload]
// and names what needs a restart.
func (a *Agent) Reload(cfg *config.Config) error {
	if fixed := needRestart(a.settings(), cfg); len(fixed) > 0 {
		err := fmt.Errorf("%w: %s cannot change while the agent runs; restart it, or take the change back", ErrReload, strings.Join(fixed, ", "))
		a.numbers.Reloaded(err)
		return err
	}
	a.cfg.Store(cfg)
	for _, c := range cfg.Capsules {
		a.capsule(c.Name).SetConcurrency(c.Concurrency)
	}
	a.group.Reload(cfg.Queues)
	a.numbers.Reloaded(nil)
	a.log.Info("the file was taken over")
	return nil
}

// RefusedReload counts a file that could not be read or was not valid, so that Reload was not called.
func (a *Agent) RefusedReload(err error) { a.numbers.Reloaded(err) }

// needRestart names the changed settings that need a restart.
func needRestart(old, new *config.Config) []string {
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
	check("coordination", old.Coordination, new.Coordination)
	check("log", old.Log, new.Log)
	check("metrics", old.Metrics, new.Metrics)
	check("readiness", old.Readiness, new.Readiness)
	for i := range min(len(old.Queues), len(new.Queues)) {
		check("storage.type of queue "+new.Queues[i].Name, old.Queues[i].Storage.Type, new.Queues[i].Storage.Type)
	}
	queue := func(q config.Queue) string { return q.Name }
	check("the list of queues"+changedNames(texts(old.Queues, queue), texts(new.Queues, queue), ""), texts(old.Queues, queue), texts(new.Queues, queue))
	name := func(c config.Capsule) string { return c.Name }
	whole := func(c config.Capsule) string {
		return fmt.Sprint(c.Name, c.Queues, c.ConsumerPriority, c.SingleActiveConsumer)
	}
	check("the list of capsules and their queues"+changedNames(texts(old.Capsules, name), texts(new.Capsules, name), "a queue that no capsule names has one of its own name"),
		texts(old.Capsules, whole), texts(new.Capsules, whole))
	return fixed
}

// changedNames lists the names that are new and those that are gone, with a hint; "" if there are none.
func changedNames(old, new []string, hint string) string {
	added := slices.DeleteFunc(slices.Clone(new), func(name string) bool { return slices.Contains(old, name) })
	gone := slices.DeleteFunc(slices.Clone(old), func(name string) bool { return slices.Contains(new, name) })
	var parts []string
	if len(added) > 0 {
		parts = append(parts, "new: "+strings.Join(added, ", "))
	}
	if len(gone) > 0 {
		parts = append(parts, "gone: "+strings.Join(gone, ", "))
	}
	if len(parts) == 0 {
		return ""
	}
	if hint != "" {
		parts = append(parts, hint)
	}
	return " (" + strings.Join(parts, "; ") + ")"
}

// texts says one thing of each item.
func texts[T any](list []T, of func(T) string) (all []string) {
	for _, item := range list {
		all = append(all, of(item))
	}
	return all
}
