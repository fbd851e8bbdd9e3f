package rights

import (
	"slices"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
)

// Direction says whether a [Permission] allows publishing or subscribing.
type Direction int

// The two directions.
const (
	Publish Direction = iota
	Subscribe
)

// String returns "publish" or "subscribe", as in a NATS server's configuration.
func (d Direction) String() string {
	if d == Subscribe {
		return "subscribe"
	}
	return "publish"
}

// Permission is a subject that a NATS identity must be allowed to publish or subscribe to.
type Permission struct {
	Direction Direction
	Subject   string // may contain wildcards
	For       string // the purpose, such as "queue orders: finish messages"
	Leading   bool   // only an agent that can lead queues needs it
	Setup     bool   // set by [Wanted] if only setup needs the permission
}

// OfAgent returns exactly the permissions that an agent needs to run these queues when they are already set up.
func OfAgent(n names.Names, queues []config.Queue) []Permission {
	list := []Permission{Info().permission("validate --connect")}
	for _, group := range agentGroups(n, queues) {
		list = append(list, Permission{Subject: "$JS.API.STREAM.INFO." + group.Stream, For: group.Owner + ": inspect the stream"})
		for _, r := range group.List {
			list = append(list, r.permission(group.Owner))
		}
	}
	return append(list, Answers(n).permission("other agents"), inboxRight(n).permission("NATS"))
}

// Following filters a list of permissions for an agent that never leads a queue. It returns a copy without the
// permissions that only leaders need.
func Following(list []Permission) []Permission {
	return slices.DeleteFunc(slices.Clone(list), func(p Permission) bool { return p.Leading })
}

// InDomain extends a list of permissions for use with a JetStream domain. For each JetStream subject, it adds the form
// of that subject that names the domain. The original subjects are needed too, because a server in that domain removes
// the domain from a subject before it checks permissions.
func InDomain(list []Permission, domain names.Domain) (all []Permission) {
	for _, p := range list {
		all = append(all, p)
		if qualified := domain.Qualify(p.Subject); qualified != p.Subject {
			p.Subject = qualified
			all = append(all, p)
		}
	}
	return all
}

// OfSetup returns the permissions needed to set up these queues. They are for "fairlead setup", and for agents that
// create their own streams. Such agents also need the permissions of [OfAgent].
func OfSetup(n names.Names, queues []config.Queue) []Permission {
	list := []Permission{Info().permission("validate --connect")}
	for _, group := range SetupGroups(n, queues) {
		for _, r := range group.List {
			list = append(list, r.permission(group.Owner))
		}
	}
	return append(list, inboxRight(n).permission("NATS"))
}

// SetupGroups returns the rights needed to set up these queues, in one Group for each stream. Each Group includes the
// right to inspect its stream, which the Groups for running an agent omit.
func SetupGroups(n names.Names, queues []config.Queue) []Group {
	return toSetupGroups(agentGroups(n, queues))
}

// toSetupGroups replaces the rights in each group with the rights needed to set up the group's stream. It modifies the
// given slice, and returns it.
func toSetupGroups(all []Group) []Group {
	for i, group := range all {
		purge := Call("STREAM.PURGE", group.Stream, "create the stream without erasing what NATS has on disk")
		purge.Body, purge.Safeguard = invalidPurgeBody, true
		list := []Right{
			Call("STREAM.INFO", group.Stream, "inspect the stream"),
			Call("STREAM.CREATE", group.Stream, "create the stream"),
			Call("STREAM.UPDATE", group.Stream, "update the stream's settings"),
			purge,
		}
		for _, r := range group.List {
			if r.Setup {
				r.Safeguard = r.Subject == "$JS.API.STREAM.MSG.GET."+group.Stream
				list = append(list, r)
			}
		}
		all[i].List = list
	}
	return all
}

// permission converts r to a Permission. The description of the permission's purpose starts with the given owner, such
// as "queue orders".
func (r Right) permission(owner string) Permission {
	return Permission{Direction: r.Direction, Subject: r.Subject, For: owner + ": " + r.May, Leading: r.Leading}
}

// Wanted finds the permission that an operator must grant to allow publishing or subscribing to the subject. It
// searches the permissions that agents and setup use for these queues, and returns the zero Permission if none of them
// covers the subject.
func Wanted(n names.Names, queues []config.Queue, dir Direction, subject string) Permission {
	setup := slices.Concat(OfSetup(n, queues), ForScheduleSetup(n, queues), ForSyncCheck(n))
	agent := slices.Concat(OfAgent(n, queues), ForSchedules(n, queues), ForFullStore(n))
	emitting := ForEmitting(n, &config.Config{Events: new(config.Events)})
	for i, list := range [][]Permission{agent, setup, BehindLeaf(n, queues), ForFlowControlV2(n), ForTopics(n), ForSources(queues), emitting} {
		for _, p := range list {
			if p.Direction == dir && config.SubjectsMeet(p.Subject, subject) {
				p.Setup = i == 1
				return p
			}
		}
	}
	return Permission{}
}
