package socket

import (
	"net/http"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

// eventHeaders lists the Fairlead-* headers that an event may have, in addition to application headers. Each subscribed
// queue decides the other options.
var eventHeaders = []string{api.HeaderKey, api.HeaderID, api.HeaderWeight, api.HeaderCost, api.HeaderLock, api.HeaderLockLimit}

// handleEmit stores the request body as an event for the topic in the path.
func (x *exchange) handleEmit() (any, error) {
	if err := x.authorizePublish(); err != nil {
		return nil, err
	}
	topic := x.names[0]
	if err := config.CheckTopic(topic); err != nil {
		return nil, badRequest("%v (got %.64q)", err, topic)
	}
	subscribers := x.Events.Subscribers(topic)
	x.queue = strictestPayloadLimit(subscribers)
	token := x.takeDelivery()
	d, err := readEvent(x.r.Header, subscribers)
	if err != nil {
		return nil, err
	}
	if err := x.readEncoding(d); err != nil {
		return nil, err
	}
	x.compress = d.Compress
	limit := x.payloadLimit()
	d.Data, err = x.readPayload(limit, func() *api.Error {
		if limit == x.queue.Limits.MaxPayload {
			return payloadTooLarge(x.queue, limit)
		}
		return newError(api.CodePayloadTooLarge, "an event is limited to %d bytes: store the data elsewhere and emit a reference to it, or raise max_payload of the NATS server, and restart the agent", limit)
	})
	if err != nil {
		return nil, err
	}
	x.warnLookalikeHeaders()
	d.Kind = topic
	x.markFollowUp(&d.Publication, token)
	// The event has arrived in full, so store it even if the client disconnects now.
	receipt, err := x.Events.Emit(x.workCtx, d.Publication, subscribers)
	if err != nil {
		return nil, err
	}
	x.writeJSON(http.StatusCreated, api.Emitted{Seq: receipt.Seq, Duplicate: receipt.Duplicate})
	return nil, nil
}

// strictestPayloadLimit finds the queue with the lowest max_payload. It returns a placeholder queue in which only that
// queue's name and max_payload are set. If no queue has a limit, the placeholder is the zero value.
func strictestPayloadLimit(queues []config.Queue) *config.Queue {
	strictest := new(config.Queue)
	for i := range queues {
		if most := queues[i].Limits.MaxPayload; most > 0 && (strictest.Limits.MaxPayload == 0 || most < strictest.Limits.MaxPayload) {
			strictest.Name, strictest.Limits.MaxPayload = queues[i].Name, most
		}
	}
	return strictest
}

// readEvent parses the HTTP headers of an event, which is a message that is copied to every subscribed queue. If the
// event names a lock, readEvent also checks that each of those queues allows the lock.
func readEvent(h http.Header, subscribers []config.Queue) (*draft, error) {
	for name, values := range h { // names are canonical; it does not matter which error is reported first
		own := strings.HasPrefix(name, "Fairlead-") && !strings.HasPrefix(name, api.HeaderPrefix)
		if own && !slices.Contains(eventHeaders, name) && strings.Join(values, "") != "" {
			return nil, invalidHeader("an event cannot have the header %.64s: events accept only %s, and application headers that begin with %s",
				name, strings.Join(eventHeaders, ", "), api.HeaderPrefix)
		}
	}
	d := newDraft(new(config.Queue))
	if err := d.readHeaders(h); err != nil {
		return nil, err
	}
	if d.Once != "" {
		return nil, invalidHeader("an event cannot have the header %s: its id alone detects its repeats", api.OnceHeader)
	}
	for i := range subscribers {
		d.queue = &subscribers[i]
		if err := d.checkLock(); err != nil {
			return nil, err
		}
	}
	return d, nil
}
