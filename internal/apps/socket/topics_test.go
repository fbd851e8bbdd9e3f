package socket

import (
	"bufio"
	"context"
	"net/http"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/records/topics"
)

type hubTopics struct {
	Events
	hub *topics.Hub
}

func (h hubTopics) Subscribe(topic string) (*topics.Subscriber, error) { return h.hub.Subscribe(topic) }

func (h hubTopics) Broadcast(ctx context.Context, topic string, b topics.Broadcast) error {
	return h.hub.Publish(ctx, topic, b)
}

// withTopics gives a server the topics of an embedded NATS.
func withTopics(t *testing.T) func(*Options) {
	t.Helper()
	c, err := broker.Connect(t.Context(), broker.Options{NATS: config.Dev(t.TempDir()).NATS, Bucket: "b", MaxPayload: 1 << 20, Logger: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return func(o *Options) { o.Events = hubTopics{hub: c.Topics} }
}

// subscribe returns the answer to a subscription, behind its first line.
func (r *rig) subscribe() *http.Response {
	r.t.Helper()
	answer, err := r.client.Get("http://agent/v1/topics/news")
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = answer.Body.Close() })
	_, _ = bufio.NewReader(answer.Body).ReadString('\n')
	return answer
}

func TestSubscribersHaveAnAllowanceOfTheirOwn(t *testing.T) {
	r := newRig(t, withTopics(t), func(o *Options) { o.limits.connections, o.limits.subscribers = 2, 5 })
	var last *http.Response
	for i := range 5 {
		if last = r.subscribe(); last.StatusCode != http.StatusOK {
			t.Fatalf("subscriber %d: %s", i, last.Status)
		}
	}
	wantError(t, r.call("GET", "/v1/topics/news", ""), http.StatusServiceUnavailable, api.CodeOverloaded)
	if a := r.call("POST", ordersPath, "x"); a.StatusCode != http.StatusCreated {
		t.Errorf("a publish beside them: %d %s", a.StatusCode, a.body)
	}
	_ = last.Body.Close()
	eventually(t, "a place is free again", func() bool { return r.subscribe().StatusCode == http.StatusOK })
}

func TestBadBroadcasts(t *testing.T) {
	r := newRig(t)
	for _, c := range []struct {
		method, topic, body string
		headers             []string
		code                api.Code
	}{
		{"GET", strings.Repeat("t", 257), "", nil, api.CodeBadRequest},
		{"POST", strings.Repeat("t", 257), "", nil, api.CodeBadRequest},
		{"POST", "%ff", "", nil, api.CodeBadRequest},
		{"POST", "", "", nil, api.CodeNotFound},
		{"POST", "t", "x", []string{api.HeaderDelay, "5s"}, api.CodeInvalidHeader},
		{"POST", "t", "x", []string{"Content-Encoding", "br"}, api.CodeInvalidHeader},
		{"POST", "t", strings.Repeat("x", api.MaxBroadcast+1), nil, api.CodePayloadTooLarge},
	} {
		wantError(t, r.call(c.method, "/v1/topics/"+c.topic, c.body, c.headers...), c.code.HTTPStatus(), c.code)
	}
}

func TestTopicsFollowTheAccessRules(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs the peer's credentials")
	}
	others := []uint32{uint32(os.Getuid()) + 1}
	noPublisher := func(o *Options) { o.Publishers.UIDs = others }
	worker := newRig(t, withTopics(t), noPublisher)
	wantError(t, worker.call("POST", "/v1/topics/news", "x"), http.StatusForbidden, api.CodeForbidden)
	if answer := worker.subscribe(); answer.StatusCode != http.StatusOK {
		t.Errorf("a worker's subscription: %s", answer.Status)
	}
	stranger := newRig(t, noPublisher)
	stranger.capsules[0].AllowUIDs = others
	wantError(t, stranger.call("GET", "/v1/topics/news", ""), http.StatusForbidden, api.CodeForbidden)
}
