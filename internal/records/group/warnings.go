package group

import (
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/config"
)

// Warnings returns one message for each problem that this agent has in coordinating with the others. If the
// coordination bucket is unusable, the first message says so. The remaining messages report queues whose definitions
// differ between agents, in the order of this agent's configuration file.
func (g *Group) Warnings() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	var list []string
	if g.unusable {
		list = append(list, fmt.Sprintf("this agent's information about other agents and queue definitions may be out of date: %v", g.lastErr))
	}
	return append(list, g.differencesLocked()...)
}

// differencesLocked returns warnings about the queue definitions that all agents share. It warns if this version cannot
// use such a definition, or if the definition differs from the configuration file of this agent or of a peer.
func (g *Group) differencesLocked() (all []string) {
	if !g.known {
		return nil
	}
	replacements := g.replacementsLocked()
	for _, o := range g.own {
		d := g.inForce[o.Name]
		if d == nil {
			continue
		}
		say := func(format string, args ...any) {
			all = append(all, fmt.Sprintf("queue %s: %s", o.Name, fmt.Sprintf(format, args...)))
		}
		soon := slices.ContainsFunc(replacements, func(r replacement) bool { return r.queue.Name == o.Name })
		switch {
		case d.problem != "":
			say("this version cannot use the definition in force, %s (%s). This agent uses its own configuration instead. To fix this, change the other "+
				"agent's configuration or this agent's version", d, d.problem)
		case !d.matches(o.stamp) && !soon: // no warning if this agent is about to replace it
			say("this agent follows %s: its own configuration (revision %d) differs in: %s. To apply this agent's configuration, raise the queue's revision above %d",
				d, o.Revision, d.differencesFrom(o), d.stamp.Revision)
		}
		var others []string
		for _, p := range g.peers { // sorted below
			if s, ok := p.heartbeat.Definitions[o.Name]; p.live && ok && !d.carriedBy(s) {
				others = append(others, p.heartbeat.Agent)
			}
		}
		slices.Sort(others)
		switch len(others) {
		case 0:
		case 1:
			say("agent %s has a different definition from the one in force (%s)", others[0], d)
		default:
			say("%d agents have a different definition from the one in force (%s): %s", len(others), d, abbreviateList(others))
		}
	}
	return all
}

// Pending returns a sentence that names the settings of a queue in this agent's file that are not in force yet, and says
// how to apply them. It returns "" if there are none.
func (g *Group) Pending(queue string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, o := range g.own {
		if d := g.followedLocked(o); o.Name == queue && d != nil && o.Revision >= d.stamp.Revision {
			return fmt.Sprintf("This agent's changes to the queue's configuration (%s) apply only once no other agent has the old one, "+
				"or if you raise the queue's revision above %d", d.differencesFrom(o), d.stamp.Revision)
		}
	}
	return ""
}

// differencesFrom returns a short list of the settings in which the configured queue o differs from d. It caches the
// result, because the comparison is slow for a definition with many tenants.
func (d *definition) differencesFrom(o ownQueue) string {
	if d.comparedWith != o.stamp {
		d.comparedWith, d.differences = o.stamp, abbreviateList(differences(o.Queue, d.queue))
	}
	return d.differences
}

// String describes the definition for use in warnings, by its revision and the agent that stored it.
func (d *definition) String() string {
	return fmt.Sprintf("revision %d set by %s", d.stamp.Revision, d.setBy)
}

// Record returns the bucket key under which the definition that all agents use for a queue is stored.
func Record(queue string) string { return definitionPrefix + queue }

// Compare describes how a queue from a configuration file differs from the definition that the agents currently use,
// and says when the file's version would take effect. The record is the current definition as stored in the bucket.
// Compare returns "" if the two are the same. It is for commands that check a configuration file without running an
// agent.
func Compare(q config.Queue, record []byte) string {
	d := decodeDefinition(q.Name, record, 0)
	if own := stampOf(q); d.matches(own) || d.parts != nil && d.stamp == own {
		return ""
	}
	inForce := fmt.Sprintf("queue %s: another definition is in force, %s", q.Name, d)
	if d.parts != nil {
		return inForce
	}
	if d.problem != "" {
		return fmt.Sprintf("%s, and this version of Fairlead cannot use that definition (%s). An agent that loads this configuration uses its own definition instead", inForce, d.problem)
	}
	differ := fmt.Sprintf("%s; this configuration, revision %d, differs in: %s", inForce, q.Revision, abbreviateList(differences(q, d.queue)))
	if q.Revision > d.stamp.Revision {
		return differ + ". This configuration takes effect as soon as an agent loads it"
	}
	return fmt.Sprintf("%s. This configuration takes effect when no running agent has the other definition. To apply it sooner, raise the queue's revision above %d", differ, d.stamp.Revision)
}
