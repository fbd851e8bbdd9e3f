package socket

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/records/topics"
)

// subscriberStopGrace is how long a subscriber may keep reading after the server begins to stop, before its connection
// is closed.
const subscriberStopGrace = 200 * time.Millisecond

// topic validates and returns the topic name in the request path.
func (x *exchange) topic() (string, error) {
	switch topic := x.names[0]; {
	case len(topic) > api.MaxTopic:
		return "", badRequest("the topic has %d bytes, but the limit is %d", len(topic), api.MaxTopic)
	case !utf8.ValidString(topic):
		return "", badRequest("topic %.64q is not valid UTF-8", topic)
	default:
		return topic, nil
	}
}

// handleBroadcast sends the request body to the topic's current subscribers.
func (x *exchange) handleBroadcast() (any, error) {
	if err := x.authorizePublish(); err != nil {
		return nil, err
	}
	topic, err := x.topic()
	if err != nil {
		return nil, err
	}
	b, err := x.readBroadcast()
	if err != nil {
		return nil, err
	}
	if err := x.Events.Broadcast(x.workCtx, topic, b); err != nil {
		return nil, err
	}
	x.writeNoContent()
	return nil, nil
}

func (x *exchange) readBroadcast() (b topics.Broadcast, err error) {
	for name := range x.r.Header { // it does not matter which error is reported first
		if strings.HasPrefix(name, "Fairlead-") {
			return b, invalidHeader("header %.64q is not allowed on a broadcast, which has only a payload and a Content-Type: remove the header", name)
		}
	}
	b.ContentType = x.r.Header.Get("Content-Type")
	if err := checkText("content-type", b.ContentType, maxValue); err != nil {
		return b, err
	}
	if _, unsupported := x.decompressBody(); unsupported != "" {
		return b, invalidHeader("Content-Encoding %.32q cannot be passed on to subscribers: use gzip, deflate or none", unsupported)
	}
	b.Data, err = x.readPayload(api.MaxBroadcast, func() *api.Error {
		return newError(api.CodePayloadTooLarge, "a broadcast is limited to %d bytes: store the data elsewhere, and broadcast a reference to it", api.MaxBroadcast)
	})
	return b, err
}

// handleSubscribe streams a topic's broadcasts to the client, until the client disconnects or the server stops.
func (x *exchange) handleSubscribe() (any, error) {
	if err := x.authorizeSubscribe(); err != nil {
		return nil, err
	}
	topic, err := x.topic()
	if err != nil {
		return nil, err
	}
	if err := x.admitSubscriber(); err != nil {
		return nil, err
	}
	defer x.subscribers.Release(1)
	s, err := x.Events.Subscribe(topic)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	// A subscriber that has stopped reading must not delay the agent's shutdown.
	c := x.conn()
	defer context.AfterFunc(x.stopping, func() { time.AfterFunc(subscriberStopGrace, func() { _ = c.Close() }) })()
	x.writeHeader(http.StatusOK, api.TypeNDJSON, -1)
	ping := time.NewTicker(x.limits.pingInterval)
	defer ping.Stop()
	for open := x.writeLine(api.TopicLine{Subscribed: topic}); open && x.rc.Flush() == nil; {
		select {
		case <-ping.C:
			open = x.writeLine(api.TopicLine{Event: api.TopicPing})
		case <-s.Signal:
			open = x.writeBroadcasts(s, topic)
		case <-x.stopping.Done():
			open = false
		case <-x.r.Context().Done():
			open = false
		}
	}
	return nil, nil
}

// authorizeSubscribe returns an error unless the client may publish, or may pull from at least one capsule.
func (x *exchange) authorizeSubscribe() error {
	refusal := x.authorizePublish()
	if refusal != nil && slices.ContainsFunc(x.Agent.Capsules(), func(c config.Capsule) bool { return x.authorizePull(&c) == nil }) {
		return nil
	}
	return refusal
}

// admitSubscriber counts the request's connection against the limit for subscribers instead of the general limit, so
// that subscribers cannot lock out workers and publishers. The connection closes after the response, even if that is an
// error.
func (x *exchange) admitSubscriber() error {
	x.w.Header()["Connection"] = []string{"close"}
	if !x.subscribers.TryAcquire(1) {
		return overloaded("this agent already has the maximum of %d topic subscribers: close some subscriptions, or share one subscription within each process", x.limits.subscribers)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.conns, x.conn())
	delete(x.spare, x.conn())
	return nil
}

// writeBroadcasts writes the subscriber's pending broadcasts, and a notice if any were dropped. It returns false if a
// write failed or the server is stopping.
func (x *exchange) writeBroadcasts(s *topics.Subscriber, topic string) bool {
	for x.stopping.Err() == nil {
		b, dropped := s.Take()
		if dropped > 0 {
			x.throttled.Warn("a subscriber reads too slowly, and has missed broadcasts", "topic", topic, "missed", dropped)
			if !x.writeLine(api.TopicLine{Event: api.TopicDropped, Count: dropped}) {
				return false
			}
		}
		if b == nil {
			return true
		}
		if writeBroadcast(x.w, b) != nil {
			return false
		}
	}
	return false
}

// writeLine writes one JSON line to a topic subscriber, and reports whether the write succeeded.
func (x *exchange) writeLine(line api.TopicLine) bool {
	out := json.NewEncoder(x.w)
	out.SetEscapeHTML(false)
	return out.Encode(line) == nil
}
