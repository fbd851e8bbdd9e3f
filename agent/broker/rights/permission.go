package rights

import (
	"slices"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/config"
)

// Direction says whether a [Permission] allows publishing or subscribing.
type Direction int

// The two directions.
const (
	Publish Direction = iota
	Subscribe
)

// String is the word of NATS for it.
func (d Direction) String() string {
	if d == Subscribe {
		return "subscribe"
	}
	return "publish"
}

// Permission is one thing that an identity needs in NATS.
type Permission struct {
	Direction Direction
	Subject   string // with wildcards
	For       string // what it is needed for: "queue orders: finish messages"
	Leading   bool   // only an agent that can lead queues needs it
	Setup     bool   // set by [Wanted]: only setting up needs it
}

// OfAgent lists all that an agent with these queues needs when it runs without setting them up, and nothing else.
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

// Following returns the permissions of a list that an agent needs if it never leads a queue.
func Following(list []Permission) []Permission {
	return slices.DeleteFunc(slices.Clone(list), func(p Permission) bool { return p.Leading })
}

// InDomain adds the subjects by which a JetStream domain is reached. The plain ones stay: a server of that domain maps a subject
// before it checks permissions.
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

// OfSetup lists all that setting up these queues needs: "fairlead setup", and agents that make their streams
// themselves, which need those of [OfAgent] too.
func OfSetup(n names.Names, queues []config.Queue) []Permission {
	list := []Permission{Info().permission("validate --connect")}
	for _, group := range SetupGroups(n, queues) {
		for _, r := range group.List {
			list = append(list, r.permission(group.Owner))
		}
	}
	return append(list, inboxRight(n).permission("NATS"))
}

// SetupGroups lists the requests that setting up these queues sends, stream by stream, including the look at each stream.
func SetupGroups(n names.Names, queues []config.Queue) []Group {
	return toSetupGroups(agentGroups(n, queues))
}

// toSetupGroups replaces the rights of each group by those that setting its stream up needs.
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

func (r Right) permission(owner string) Permission {
	return Permission{Direction: r.Direction, Subject: r.Subject, For: owner + ": " + r.May, Leading: r.Leading}
}

// Wanted returns the permission of agents with these queues, or of their setup, under which the use of a subject is allowed; the
// zero Permission when they need none.
func Wanted(n names.Names, queues []config.Queue, dir Direction, subject string) Permission {
	setup := append(OfSetup(n, queues), ForScheduleSetup(n, queues)...)
	agent := append(OfAgent(n, queues), ForSchedules(n, queues)...)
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
