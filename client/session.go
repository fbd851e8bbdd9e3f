package client

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// streamTimeout is how long a session or subscription may receive nothing before the agent counts as gone. Agents send
// a ping every 15 s.
const streamTimeout = 50 * time.Second

// Session is a long-lived connection that shows the agent that a worker is alive. When the session ends for any reason,
// the jobs that were pulled with its ID return to the queue at once.
//
// Create one with [Client.Session]. Only one goroutine may call Next, but any goroutine may call Close.
type Session struct {
	ID string

	client          *Client
	ctx             context.Context
	cancel          context.CancelFunc
	body            io.ReadCloser
	lines           *bufio.Scanner
	idleTimer       *time.Timer
	canAnnounceStop bool // the agent echoed the process header, so it supports AnnounceStop
}

// Session opens a session with the agent. The session lasts until it is closed, ctx ends or the connection is lost.
// [Session.Next] then returns an error.
func (c *Client) Session(ctx context.Context) (*Session, error) { return c.openSession(ctx, "") }

// processName is a random id of this process. Workers send it with their sessions, so that the agent knows which jobs
// one crash would interrupt together.
var processName = rand.Text()

// openSession opens a session of the named process, and waits for the agent to send the session's ID. With an empty
// name, the session counts as a process of its own.
func (c *Client) openSession(ctx context.Context, process string) (*Session, error) {
	host, _ := os.Hostname() // the agent accepts an empty name
	header := endlessHeader()
	header.Set(api.HeaderHost, url.PathEscape(host))
	header.Set(api.HeaderPID, strconv.Itoa(os.Getpid()))
	if process != "" {
		header.Set(api.HeaderProcess, process)
	}
	ctx, cancel := context.WithCancel(ctx)
	res, err := c.stream(ctx, http.MethodGet, "/v1/session", header, nil)
	if err != nil {
		cancel()
		return nil, err
	}
	s := &Session{client: c, ctx: ctx, cancel: cancel, body: res.Body, lines: bufio.NewScanner(res.Body)}
	s.canAnnounceStop = res.Header.Get(api.HeaderProcess) != ""
	s.lines.Buffer(nil, maxLine)
	// Closing the body interrupts a blocked Read. The context is not cancelled, so that Next reports a lost connection.
	s.idleTimer = time.AfterFunc(streamTimeout, func() { _ = s.body.Close() })
	first, err := s.Next()
	if err == nil && first.Session == "" {
		err = c.protocolError("the session has no id")
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	s.ID = first.Session
	return s, nil
}

// Next blocks until the agent sends an event: draining, revoked or ping. If the agent has gone away, Next returns
// ErrConnectionLost, and the worker has lost all jobs of the session. If the context has ended, or after Close, Next
// returns the error of the context or of net/http.
func (s *Session) Next() (api.Event, error) {
	for s.lines.Scan() {
		s.idleTimer.Reset(streamTimeout)
		if len(s.lines.Bytes()) == 0 {
			continue
		}
		var e api.Event
		if err := json.Unmarshal(s.lines.Bytes(), &e); err != nil {
			return api.Event{}, s.client.protocolError("session: %w", err)
		}
		return e, nil
	}
	err := s.lines.Err()
	if err == nil {
		err = errors.New("the session ended")
	}
	return api.Event{}, s.client.transportError(s.ctx, err)
}

// AnnounceStop tells the agent that the app is about to stop on purpose. If the session then ends while jobs are
// running, the agent does not count that as a crash.
func (s *Session) AnnounceStop(ctx context.Context) error {
	_, _, err := s.client.do(ctx, request{method: http.MethodPost, path: "/v1/session/" + url.PathEscape(s.ID) + "/stop"})
	return err
}

// Close ends the session, and its unsettled jobs return to the queue at once. It is safe to call Close twice.
func (s *Session) Close() {
	s.idleTimer.Stop()
	s.cancel()
	_ = s.body.Close()
}
