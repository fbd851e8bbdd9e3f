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

// maxTopicLine is the longest line that a subscription reads. It fits the largest broadcast even if every byte is
// escaped.
const maxTopicLine = 6*api.MaxBroadcast + maxLine

// Broadcast is a message to all current subscribers of a topic. It is not stored.
type Broadcast struct {
	Data        []byte // at most 1 MiB
	ContentType string
	// Dropped is set by [Subscription.Next]. It counts the broadcasts before this one that the subscriber missed
	// because it read too slowly.
	Dropped int
}

// Broadcast sends b to the subscribers of a topic on all agents. It returns once NATS has received the message, even if
// there are no subscribers.
func (c *Client) Broadcast(ctx context.Context, topic string, b Broadcast) error {
	header, err := (&Message{ContentType: b.ContentType}).header()
	if err != nil {
		return err
	}
	_, _, err = c.do(ctx, request{method: http.MethodPost, path: topicPath(topic), body: b.Data, header: header})
	return err
}

// Subscription receives the broadcasts of one topic. Create one with [Client.Subscribe]. Only one goroutine may call
// Next, but any goroutine may call Close.
type Subscription struct {
	client *Client
	ctx    context.Context
	cancel context.CancelFunc
	body   io.ReadCloser
	lines  *bufio.Scanner
}

// Subscribe subscribes to a topic's broadcasts, and returns once NATS has registered the subscription. The subscription
// lasts until it is closed, ctx ends or the agent goes away. [Subscription.Next] then returns an error.
func (c *Client) Subscribe(ctx context.Context, topic string) (*Subscription, error) {
	ctx, cancel := context.WithCancel(ctx)
	var res *http.Response
	err := c.outlast(ctx, true, func() (err error) {
		res, err = c.stream(ctx, http.MethodGet, topicPath(topic), endlessHeader(), nil) //nolint:bodyclose // the subscription closes it
		return err
	})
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

// Next blocks until the next broadcast arrives. After ErrConnectionLost, subscribe again. Broadcasts that are sent in
// the meantime are lost.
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

// readLine reads and decodes the next line of the subscription. It fails if nothing, not even a ping, arrives within
// streamTimeout.
func (s *Subscription) readLine() (line api.TopicLine, err error) {
	defer time.AfterFunc(streamTimeout, func() { _ = s.body.Close() }).Stop()
	if !s.lines.Scan() {
		if err = s.lines.Err(); err == nil {
			err = errors.New("the subscription ended")
		}
		return line, s.client.transportError(s.ctx, err)
	}
	if err := json.Unmarshal(s.lines.Bytes(), &line); err != nil {
		if !s.lines.Scan() { // the connection broke in the middle of the line
			return line, s.client.transportError(s.ctx, io.ErrUnexpectedEOF)
		}
		return line, s.client.protocolError("subscription: %w", err)
	}
	return line, nil
}

// Close ends the subscription. It is safe to call Close twice.
func (s *Subscription) Close() {
	s.cancel()
	_ = s.body.Close()
}

func topicPath(topic string) string { return "/v1/topics/" + url.PathEscape(topic) }
