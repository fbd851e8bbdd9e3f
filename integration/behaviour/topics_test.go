//go:build long

package behaviour

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func subscribe(a *harness.Agent, topic string) *harness.Subscriber {
	a.T.Helper()
	client := a.Client()
	client.Timeout = 4 * harness.Timeout
	answer, err := client.Get("http://agent/v1/topics/" + url.PathEscape(topic))
	if err != nil || answer.StatusCode != http.StatusOK {
		a.T.Fatalf("subscribe: %v %s", err, harness.StatusText(answer))
	}
	a.T.Cleanup(func() { _ = answer.Body.Close() })
	s := &harness.Subscriber{T: a.T, Lines: json.NewDecoder(answer.Body)}
	harness.Equal(a.T, "the confirmation", s.Next().Subscribed, topic)
	return s
}

func tryBroadcast(a *harness.Agent, topic, payload string, headers ...string) *api.Error {
	a.T.Helper()
	answer, text, err := a.Call(a.HTTP, http.MethodPost, "/v1/topics/"+url.PathEscape(topic), []byte(payload), headers...)
	if err != nil {
		a.T.Fatal(err)
	}
	if answer.StatusCode == http.StatusNoContent {
		return nil
	}
	return a.DecodeError(answer, text)
}

func broadcast(a *harness.Agent, topic, payload string, headers ...string) {
	a.T.Helper()
	if refused := tryBroadcast(a, topic, payload, headers...); refused != nil {
		a.T.Fatalf("broadcast: %v", refused)
	}
}

func TestBroadcastsReachEveryAgentThroughAnOutage(t *testing.T) {
	harness.Parallel(t)
	server := harness.StartNATS(t)
	a := harness.StartAgent(t, harness.Settings{ID: "a", NATS: server.URL, YAML: "queues: [{name: q}]"})
	b := harness.StartAgent(t, harness.Settings{ID: "b", NATS: server.URL, YAML: "queues: [{name: q}]"})
	const topic = "celery/pidbox é.*"
	broadcast(a, topic, "before anybody listens")
	all := []*harness.Subscriber{subscribe(a, topic), subscribe(b, topic), subscribe(b, topic)}
	wildcard := subscribe(b, ">")
	broadcast(a, "celery/pidbox é.x", "for another topic")
	broadcast(a, topic, "<one>", "Content-Type", "text/plain")
	broadcast(a, topic, "\xff")
	broadcast(a, topic, "")
	for _, s := range all {
		first := s.Next()
		harness.Equal(t, "text", *first.Data+" "+first.ContentType, "<one> text/plain")
		harness.Equal(t, "bytes", string(s.Next().DataBase64), "\xff")
		harness.Equal(t, "nothing", *s.Next().Data, "")
	}
	broadcast(a, ">", "its own")
	harness.Equal(t, "what a topic that looks like a wildcard gets", *wildcard.Next().Data, "its own")

	server.Kill()
	harness.Eventually(t, "a broadcast is refused", harness.Timeout, func() bool {
		refused := tryBroadcast(b, "other", "x")
		return refused != nil && refused.Code == api.CodeBroker
	})
	server.Start()
	for _, agent := range []*harness.Agent{a, b} {
		harness.Eventually(t, "the agent is back", harness.Timeout, func() bool { return tryBroadcast(agent, "other", "x") == nil })
	}
	broadcast(a, topic, "after")
	for _, s := range all {
		harness.Equal(t, "after the outage", *s.Next().Data, "after")
	}
	b.Stop()
	if err := all[1].Lines.Decode(new(api.TopicLine)); err != io.EOF {
		t.Errorf("a subscription ends with %v when its agent stops", err)
	}
}

func TestASlowSubscriberLosesOnlyItsOwnBroadcasts(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: q}]"})
	slow, quick := subscribe(a, "t"), subscribe(a, "t")
	subscribe(a, "t") // it never reads, and must not hold up the stop
	const n = 100
	filler := strings.Repeat("x", 100<<10)
	for i := range n {
		broadcast(a, "t", fmt.Sprint(i, " ", filler))
		harness.Equal(t, "the quick subscriber is up to date", strings.HasPrefix(*quick.Next().Data, fmt.Sprint(i, " ")), true)
	}
	dropped := 0
	for i := 0; i < n; {
		line := slow.Next()
		if line.Event == api.TopicDropped {
			i, dropped = i+line.Count, dropped+line.Count
			continue
		}
		harness.Equal(t, fmt.Sprint("broadcast ", i, " is next"), strings.HasPrefix(*line.Data, fmt.Sprint(i, " ")), true)
		i++
	}
	if dropped == 0 || dropped > n-40 {
		t.Errorf("%d of %d were dropped, with room for 40", dropped, n)
	}
	a.Stop()
}

// An identity from before there were topics keeps working, and a broadcast names what it lacks.
func TestTopicsNameTheirMissingPermission(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATSWith(t, `authorization: {users: [
  {user: owner, password: owner}
  {user: worker, password: worker, permissions: {publish: {deny: ["fl.topic.>"]}, subscribe: {deny: ["fl.topic.>"]}}}
]}`, nats.UserInfo("owner", "owner"))
	const queues = "\nqueues: [{name: q}]\n"
	owner, worker := harness.NewUserIdentity(t, "owner", server.URL, queues), harness.NewUserIdentity(t, "worker", server.URL, queues)
	for _, args := range [][]string{{"setup", "--config", owner.File}, {"validate", "--connect", "--config", worker.File}} {
		if _, stderr, code := harness.Command(t, nil, args...); code != 0 {
			t.Fatalf("%s: exit code %d, %s", args[0], code, stderr)
		}
	}
	a := worker.Run(t)
	for _, method := range []string{"POST", "POST", "GET", "GET"} {
		answer, text, err := a.Call(a.HTTP, method, "/v1/topics/news", nil)
		if err != nil {
			t.Fatal(err)
		}
		harness.WantText(t, a.DecodeError(answer, text).Message, "permissions violation", `"fl.topic.*"`)
	}
}
