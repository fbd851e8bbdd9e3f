package socket

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/config"
)

// Events stores events. It is safe for several goroutines. Errors that clients can act on are *api.Error.
type Events interface {
	// Subscribers returns the queues of this agent that subscribe to a topic.
	Subscribers(topic string) []config.Queue
	// Emit stores one event, whose topic is p.Kind, and blocks until JetStream has confirmed it.
	Emit(ctx context.Context, p broker.Publication, subscribers []config.Queue) (broker.Receipt, error)
}

// eventHeaders are the Fairlead-* headers that an event may have, besides application headers. The others are decided by each queue.
var eventHeaders = []string{api.HeaderKey, api.HeaderID, api.HeaderWeight, api.HeaderCost, api.HeaderLock, api.HeaderLockLimit}

// handleEmit stores one event.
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
		return newError(api.CodePayloadTooLarge, "an event is limited to %d bytes: store the data elsewhere and emit a reference to it, or raise max_payload of the NATS server", limit)
	})
	if err != nil {
		return nil, err
	}
	x.warnLookalikeHeaders()
	d.Kind = topic
	receipt, err := x.Events.Emit(x.workCtx, d.Publication, subscribers) // it is here as a whole: a client that leaves now does not take it back
	if err != nil {
		return nil, err
	}
	x.writeJSON(http.StatusCreated, api.Emitted{Seq: receipt.Seq, Duplicate: receipt.Duplicate})
	return nil, nil
}

// strictestPayloadLimit returns a queue that has only the lowest max_payload among some queues, and the name of the one that sets it.
func strictestPayloadLimit(queues []config.Queue) *config.Queue {
	strictest := new(config.Queue)
	for i := range queues {
		if most := queues[i].Limits.MaxPayload; most > 0 && (strictest.Limits.MaxPayload == 0 || most < strictest.Limits.MaxPayload) {
			strictest.Name, strictest.Limits.MaxPayload = queues[i].Name, most
		}
	}
	return strictest
}

// readEvent parses the headers of an event, and checks its lock against each subscriber.
func readEvent(h http.Header, subscribers []config.Queue) (*draft, error) {
	for name, values := range h { // in canonical form; which of several mistakes is reported does not matter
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
	for i := range subscribers {
		d.queue = &subscribers[i]
		if err := d.checkLock(); err != nil {
			return nil, err
		}
	}
	return d, nil
}
