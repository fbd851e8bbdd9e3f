package socket

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/parse"
	"github.com/fairlead/fairlead/internal/core/adhoc"
)

// findCapsule returns the settings of the capsule (a named list of queues) from which the request pulls jobs. It
// returns an error if the capsule is unknown, or if the client is not allowed to pull from it.
func (x *exchange) findCapsule() (*config.Capsule, error) {
	name, all := x.names[0], x.Agent.Capsules()
	if adhoc.IsName(name) {
		return x.findAdHocCapsule(name, all)
	}
	i := slices.IndexFunc(all, func(c config.Capsule) bool { return c.Name == name })
	if i < 0 {
		return nil, unknownCapsule(name, all)
	}
	return &all[i], x.authorizePull(&all[i])
}

// unknownCapsule returns the error for a name that no capsule has. If it is a queue's name, the error lists all capsules
// of that queue.
func unknownCapsule(name string, all []config.Capsule) *api.Error {
	var serving []string
	for _, c := range all {
		if slices.Contains(c.Queues, name) {
			serving = append(serving, c.Name)
		}
	}
	hint := "fairlead status lists this agent's capsules"
	switch last := len(serving) - 1; {
	case last == 0:
		hint = "the queue with this name is in capsule " + serving[0]
	case last > 0:
		hint = "the queue with this name is in capsules " + strings.Join(serving[:last], ", ") + " and " + serving[last]
	}
	return newError(api.CodeUnknownCapsule, "there is no capsule %.64q: %s", name, hint)
}

// findAdHocCapsule returns the settings for a pull whose path lists queues instead of naming a configured capsule (a
// named list of queues). If a configured capsule is equivalent to the list, that capsule is used. Otherwise
// findAdHocCapsule builds ad hoc settings for the list. For each queue, the client must be allowed to pull from some
// configured capsule that contains it.
func (x *exchange) findAdHocCapsule(name string, configured []config.Capsule) (*config.Capsule, error) {
	queues, err := adhoc.Queues(name)
	if err != nil {
		return nil, badRequest("%v", err)
	}
	var refusal error
	for i := range configured {
		if adhoc.Replaces(&configured[i], queues) {
			if refusal = x.authorizePull(&configured[i]); refusal == nil {
				return &configured[i], nil
			}
		}
	}
	if refusal != nil {
		return nil, refusal
	}
	for _, queue := range queues {
		// Every existing queue is in at least one configured capsule.
		if !slices.ContainsFunc(configured, func(c config.Capsule) bool { return slices.Contains(c.Queues, queue) }) {
			return nil, unknownQueue(queue)
		}
		if err := x.authorizeRead(queue); err != nil {
			return nil, err
		}
	}
	return new(adhoc.Capsule(configured, queues)), nil
}

func unknownQueue(name string) *api.Error {
	return newError(api.CodeUnknownQueue, "there is no queue %.64q: fairlead queues lists this agent's queues", name)
}

// createQueuesInPath creates the queues named in the request path, if they do not exist yet. For a pull, the name can
// be a list of queues.
func (x *exchange) createQueuesInPath(isPull bool) error {
	names := x.names[:1]
	if isPull && adhoc.IsName(names[0]) {
		var err error
		if names, err = adhoc.Queues(names[0]); err != nil {
			return badRequest("%v", err)
		}
	}
	for _, name := range names {
		if err := x.Create(x.r.Context(), name); err != nil {
			return err
		}
	}
	return nil
}

// readSlots parses the Fairlead-Slots header, and stores its value in the pull's parameters. The header says how many
// jobs the worker's session can run at once.
func (x *exchange) readSlots(t *pullParams) error {
	values := x.r.Header[api.HeaderSlots]
	if len(values) == 0 {
		return nil
	}
	slots, err := parse.Int(values[0])
	switch {
	case len(values) > 1:
		return badRequest("%s is given %d times: give it once", api.HeaderSlots, len(values))
	case err != nil || slots < 1 || slots > api.MaxSlots:
		return badRequest("the header %s cannot be %.32q%s: use a number from 1 to %d", api.HeaderSlots, values[0], parse.Detail(err), api.MaxSlots)
	case t.session == nil:
		return badRequest("the header %s needs a session: add the session parameter when you pull, or leave the header out", api.HeaderSlots)
	}
	t.request.Slots = int(slots)
	t.session.DeclareSlots(int(slots))
	return nil
}
