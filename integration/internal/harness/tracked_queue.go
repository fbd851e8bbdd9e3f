package harness

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
)

// A TrackedQueue is the queue "q" served by two agents. Only Leader may lead it, so calls at Member must go through
// NATS.
type TrackedQueue struct {
	T              *testing.T
	Server         *NATSServer
	YAML           string
	Leader, Member *Agent
}

// StartTracked starts a server and a TrackedQueue. The argument queue holds more YAML fields for the queue.
func StartTracked(t *testing.T, queue string) *TrackedQueue {
	t.Helper()
	return StartTrackedOn(t, StartNATS(t), queue)
}

// StartTrackedOn is like StartTracked, on an existing server.
func StartTrackedOn(t *testing.T, server *NATSServer, queue string) *TrackedQueue {
	t.Helper()
	q := &TrackedQueue{T: t, Server: server, YAML: "queues: [{name: q, " + queue + "}]\ncapsules: [{name: q, queues: [q], concurrency: 10000}]\n"}
	q.StartLeader()
	q.StartMember()
	return q
}

// StartLeader starts a new Leader, and waits until the queue's status is available.
func (q *TrackedQueue) StartLeader() {
	q.Leader = StartAgent(q.T, Settings{ID: "leader", NATS: q.Server.URL, YAML: q.YAML})
	Eventually(q.T, "the queue has a leader", Timeout, func() bool { return q.Leader.AdminCall("GET", "/v1/queues/q", "", new(api.QueueStatus)) == nil })
}

// StartMember starts a new Member.
func (q *TrackedQueue) StartMember() {
	q.Member = StartAgent(q.T, Settings{ID: "member", NATS: q.Server.URL, YAML: q.YAML + "coordination: {lead: false}\n"})
}

// Crash kills both agents, and starts new ones.
func (q *TrackedQueue) Crash() {
	q.Leader.Kill()
	q.Member.Kill()
	q.StartLeader()
	q.StartMember()
}

// JetStream returns a JetStream client on a new connection to the queue's server.
func (q *TrackedQueue) JetStream() jetstream.JetStream {
	js, err := jetstream.New(q.Server.Connect())
	if err != nil {
		q.T.Fatal(err)
	}
	return js
}

// AwaitDue waits until exactly n delayed jobs are due but have not entered the queue.
func (q *TrackedQueue) AwaitDue(n int) {
	q.T.Helper()
	Eventually(q.T, fmt.Sprint(n, " delayed jobs are due"), Timeout, func() bool {
		var list api.DelayedList
		if q.Leader.AdminCall("GET", "/v1/queues/q/delayed", "", &list) != nil {
			return false
		}
		due := 0
		for _, d := range list.Delayed {
			if d.Due {
				due++
			}
		}
		return due == n
	})
}
