package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// maxTopicLine allows for a broadcast whose every byte is escaped.
const maxTopicLine = 6*api.MaxBroadcast + maxLine

// Broadcast is a message for everybody who subscribes to a topic at that moment. Nothing stores it.
type Broadcast struct {
	Data        []byte // at most 1 MiB
	ContentType string
	// Dropped is for subscribers: how many broadcasts before this one they have missed, because they read too slowly.
	Dropped int
}

// Broadcast sends b to the subscribers of a topic, at all agents. It returns once NATS has it, also if nobody subscribes.
func (c *Client) Broadcast(ctx context.Context, topic string, b Broadcast) error {
	header, err := (&Message{ContentType: b.ContentType}).header()
	if err != nil {
		return err
	}
	_, _, err = c.do(ctx, request{method: http.MethodPost, path: topicPath(topic), body: b.Data, header: header})
	return err
}

// Subscription is the broadcasts of one topic. Make it with Client.Subscribe. Next is for one goroutine; Close may be called from any.
type Subscription struct {
	client *Client
	ctx    context.Context
	cancel context.CancelFunc
	body   io.ReadCloser
	lines  *bufio.Scanner
}

// Subscribe returns once NATS has the subscription. That lives until Close, until ctx ends or until the agent goes away, which Next tells.
func (c *Client) Subscribe(ctx context.Context, topic string) (*Subscription, error) {
	ctx, cancel := context.WithCancel(ctx)
	res, err := c.stream(ctx, http.MethodGet, topicPath(topic), nil, nil)
	if err != nil {
		cancel()
		return nil, err
	}
	s := &Subscription{client: c, ctx: ctx, cancel: cancel, body: res.Body, lines: bufio.NewScanner(res.Body)}
	s.lines.Buffer(nil, maxTopicLine)
	first, err := s.readLine()
	if err == nil && first.Subscribed == "" {
		err = c.protocolError("the subscription is not confirmed")
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Next blocks until the next broadcast. After ErrConnectionLost, subscribe again: what is broadcast meanwhile is lost.
func (s *Subscription) Next() (Broadcast, error) {
	for dropped := 0; ; {
		switch line, err := s.readLine(); {
		case err != nil:
			return Broadcast{}, err
		case line.Event == api.TopicDropped:
			dropped += line.Count
		case line.Event == "":
			content := api.Content{Data: line.Data, DataBase64: line.DataBase64}
			return Broadcast{Data: content.Payload(), ContentType: line.ContentType, Dropped: dropped}, nil
		}
	}
}

// readLine reads one line. An agent that does not even ping counts as gone.
func (s *Subscription) readLine() (readLine api.TopicLine, err error) {
	defer time.AfterFunc(streamTimeout, func() { _ = s.body.Close() }).Stop()
	if !s.lines.Scan() {
		if err = s.lines.Err(); err == nil {
			err = errors.New("the subscription ended")
		}
		return readLine, s.client.transportError(s.ctx, err)
	}
	if err := json.Unmarshal(s.lines.Bytes(), &readLine); err != nil {
		if !s.lines.Scan() { // the agent went away in the middle of it
			return readLine, s.client.transportError(s.ctx, io.ErrUnexpectedEOF)
		}
		return readLine, s.client.protocolError("subscription: %w", err)
	}
	return readLine, nil
}

// Close ends the subscription. It can be called twice.
func (s *Subscription) Close() {
	s.cancel()
	_ = s.body.Close()
}

func topicPath(topic string) string { return "/v1/topics/" + url.PathEscape(topic) }
