package broker

import (
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// externalServer is a NATS server that is not the agent's own, with its own life: it can be stopped and started again, with its store.
type externalServer struct {
	*bubble.NATS
	clients []*Client // that must notice a stop
	t       testing.TB
	user    string // "name:password@" of the next client, if the server asks
}

func newExternalServer(t testing.TB, change ...func(*server.Options)) *externalServer {
	t.Helper()
	return &externalServer{NATS: bubble.StartNATSWith(t, change...), t: t}
}

func (s *externalServer) start() { s.Start() }

func (s *externalServer) stop() {
	s.Stop()
	for _, c := range s.clients { // else "connected" may still speak of the time before
		until(s.t, "the agents have noticed", func() bool { return !c.Connected() })
	}
}

// options are those of a client of this server. The URL only carries the user, and is never dialed.
func (s *externalServer) options() Options {
	return Options{NATS: config.NATS{URLs: []string{"nats://" + s.user + "in-process"}, Prefix: "fl"}, InProcess: s}
}

// rig is an agent that uses the server.
func (s *externalServer) rig(change func(*config.Queue)) *rig {
	s.t.Helper()
	c := connect(s.t, s.options())
	s.clients = append(s.clients, c)
	r := rigOf(s.t, c, definition(change))
	r.nats = s
	return r
}

// reconnected waits until the agent has noticed that the server is there again.
func (r *rig) reconnected() {
	r.t.Helper()
	until(r.t, "the agent is connected", func() bool { return r.Connected() && !r.away.Load() })
}
