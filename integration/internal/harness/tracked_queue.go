package harness

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
)

// A tracked queue is q at two agents, of which only one may lead.
type TrackedQueue struct {
	T              *testing.T
	Server         *NATSServer
	YAML           string
	Leader, Member *Agent
}

func StartTracked(t *testing.T, queue string) *TrackedQueue {
	t.Helper()
	return StartTrackedOn(t, StartNATS(t), queue)
}

func StartTrackedOn(t *testing.T, server *NATSServer, queue string) *TrackedQueue {
	t.Helper()
	q := &TrackedQueue{T: t, Server: server, YAML: "queues: [{name: q, " + queue + "}]\ncapsules: [{name: q, queues: [q], concurrency: 10000}]\n"}
	q.StartLeader()
	q.StartMember()
	return q
}

func (q *TrackedQueue) StartLeader() {
	q.Leader = StartAgent(q.T, Settings{ID: "leader", NATS: q.Server.URL, YAML: q.YAML})
	Eventually(q.T, "the queue has a leader", Timeout, func() bool { return q.Leader.AdminCall("GET", "/v1/queues/q", "", new(api.QueueStatus)) == nil })
}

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

func (q *TrackedQueue) JetStream() jetstream.JetStream {
	js, err := jetstream.New(q.Server.Connect())
	if err != nil {
		q.T.Fatal(err)
	}
	return js
}

// AwaitDue waits until JetStream has found n delayed jobs due that have not entered the queue.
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
