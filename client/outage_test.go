package client_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

func refuse(refusal api.Error) func(net.Conn) {
	return func(conn net.Conn) {
		if _, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
			body, _ := json.Marshal(api.ErrorBody{Error: &refusal})
			res := http.Response{StatusCode: refusal.Code.HTTPStatus(), Close: true, Body: io.NopCloser(strings.NewReader(string(body))), ContentLength: int64(len(body))}
			_ = res.Write(conn)
		}
	}
}

func dropUnread(conn net.Conn) { _, _ = conn.Read(make([]byte, 1)) }

// dropHead ends a request as a stopping agent does that has just read its head.
func dropHead(conn net.Conn) { _, _ = http.ReadRequest(bufio.NewReader(conn)) }

func dropAnswer(conn net.Conn) {
	if r, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
		if r.Header.Get("Expect") != "" {
			_, _ = io.WriteString(conn, "HTTP/1.1 100 Continue\r\n\r\n")
		}
		_, _ = io.Copy(io.Discard, r.Body)
	}
}

// unluckyClient returns a client whose first connection meets mishap. Its other connections reach a.
func unluckyClient(t *testing.T, a *clienttest.Agent, mishap func(net.Conn)) *client.Client {
	listener, err := net.Listen("unix", a.Socket+"2")
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		if conn, err := listener.Accept(); err == nil {
			mishap(conn)
			_ = conn.Close()
		}
	}()
	var dialed atomic.Bool
	c := client.NewWithDialer(a.Socket, func(ctx context.Context) (net.Conn, error) {
		if dialed.Swap(true) {
			return new(net.Dialer).DialContext(ctx, "unix", a.Socket)
		}
		return new(net.Dialer).DialContext(ctx, "unix", a.Socket+"2")
	})
	t.Cleanup(func() { c.Close(); _ = listener.Close() })
	return c
}

func TestAHandlerRepeatsOnlySafeCalls(t *testing.T) {
	type call = func(context.Context, *client.Client) error
	publish := func(m client.Message) call {
		return func(ctx context.Context, c *client.Client) error { _, err := c.Publish(ctx, "default", m); return err }
	}
	batch := func(ctx context.Context, c *client.Client) error {
		results := 0
		err := c.PublishBatch(ctx, "default", strings.NewReader("{\"data\":\"a\"}\n{\"data\":\"b\"}\n"), func(client.BatchLine) error { results++; return nil })
		if err == nil && results != 2 {
			return errors.New("a line has no result")
		}
		return err
	}
	lookUp := func(ctx context.Context, c *client.Client) error {
		_, err := c.Job(ctx, "default", client.JobRef{Seq: 1})
		return err
	}
	signal := func(ctx context.Context, c *client.Client) error {
		_, err := c.Signal(ctx, "default", client.JobRef{Seq: 1}, "go", true)
		return err
	}
	purge := func(ctx context.Context, c *client.Client) error { _, err := c.PurgeJobs(ctx, "default"); return err }
	plain, unavailable, unknown := publish(client.Message{}), refuse(api.Error{Code: api.CodeBroker}), refuse(api.Error{Code: api.CodeOutcomeUnknown})
	for name, row := range map[string]struct {
		call     call
		mishap   func(net.Conn)
		repeated bool
	}{
		"a refused publish":         {plain, unavailable, true},
		"a full store":              {plain, refuse(api.Error{Code: api.CodeBroker, Reason: "store_full"}), false},
		"a full queue":              {plain, refuse(api.Error{Code: api.CodeQueueFull}), false},
		"an unread publish":         {plain, dropUnread, true},
		"an unanswered publish":     {plain, dropAnswer, false},
		"an unknown outcome":        {plain, unknown, false},
		"an unanswered id":          {publish(client.Message{ID: "a"}), dropAnswer, true},
		"an id's unknown outcome":   {publish(client.Message{ID: "a"}), unknown, true},
		"an id that is not unique":  {publish(client.Message{ID: "a", Dedup: client.DedupNone}), dropAnswer, false},
		"a refused batch":           {batch, unavailable, true},
		"a batch that is not begun": {batch, dropHead, true},
		"an unanswered batch":       {batch, dropAnswer, false},
		"an unanswered lookup":      {lookUp, dropAnswer, true},
		"an unanswered signal":      {signal, dropAnswer, true},
		"an unanswered purge":       {purge, dropAnswer, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, outside := agentWithJob(t), agentWithJob(t)
			c, ctx := connect(t, a)
			if err := row.call(ctx, unluckyClient(t, outside, row.mishap)); err == nil {
				t.Error("the call is repeated outside a handler")
			}
			var got error
			err := c.Work(ctx, "default", 1, func(ctx context.Context, _ *client.Message) error {
				got = row.call(ctx, unluckyClient(t, a, row.mishap))
				return nil
			}, client.Limit(1), silent)
			if err != nil || (got == nil) != row.repeated {
				t.Errorf("the call returned %v, and the worker %v", got, err)
			}
		})
	}
}

// A stopping agent can read a request and drop it. That must not look like a lost answer.
func TestAHandlerOffersAPublishToADrainingAgent(t *testing.T) {
	var requests, stored atomic.Int64
	c, ctx := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 2 {
			_ = r.Context().Value(connection{}).(net.Conn).Close()
			return
		}
		if body, _ := io.ReadAll(r.Body); string(body) == "row" {
			stored.Add(1)
		}
		w.Header().Set(api.HeaderState, api.StateDraining)
		_, _ = io.WriteString(w, "{}")
	})
	for range 3 {
		if _, err := c.Publish(client.WithDelivery(ctx, "token"), "q", client.Message{Data: []byte("row")}); err != nil {
			t.Error(err)
		}
	}
	if stored.Load() != 3 {
		t.Errorf("%d of 3 jobs were stored", stored.Load())
	}
}

// Otherwise the error would promise that nothing was stored.
func TestAnUnknownOutcomeStaysUnknownWhileACallWaits(t *testing.T) {
	var requests atomic.Int64
	job, lose := context.WithCancel(t.Context())
	c, _ := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		switch requests.Add(1) {
		case 1:
			panic(http.ErrAbortHandler)
		case 3:
			lose()
			<-t.Context().Done()
		}
		w.WriteHeader(http.StatusServiceUnavailable)
		_ = json.NewEncoder(w).Encode(api.ErrorBody{Error: &api.Error{Code: api.CodeBroker}})
	})
	_, err := c.Publish(client.WithDelivery(job, "token"), "q", client.Message{ID: "a"})
	if _, refused := errors.AsType[*api.Error](err); refused || !errors.Is(err, client.ErrConnectionLost) || !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestAHandlerDoesNotWaitForAWrongSocket(t *testing.T) {
	t.Parallel()
	a := agentWithJob(t)
	c, ctx := connect(t, a)
	var got error
	err := c.Work(ctx, "default", 1, func(job context.Context, _ *client.Message) error {
		job, cancel := context.WithCancel(job)
		defer context.AfterFunc(ctx, cancel)()
		_, got = client.New(a.Socket+"2").Publish(job, "default", client.Message{})
		return nil
	}, client.Limit(1), silent)
	if err != nil || !errors.Is(got, client.ErrNoAgent) || ctx.Err() != nil {
		t.Errorf("the call returned %v, and the worker %v", got, err)
	}
}
