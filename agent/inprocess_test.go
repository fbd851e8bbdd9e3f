package agent

import (
	"context"
	"net"
	"testing"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/base/memnet"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// memoryHost implements InProcess for a test in virtual time.
type memoryHost struct {
	*bubble.NATS // nil if the agent has an embedded server
	network      memnet.Network
}

func (h *memoryHost) Listen(address string) net.Listener {
	l := memnet.Listen(memnet.SocketBuffer)
	h.network.Handle(address, l.Dial)
	return l
}

// testOptions keep an agent's sockets in memory if the test runs in virtual time. The server may be nil.
func testOptions(server *bubble.NATS) Options {
	if !bubble.Active() {
		return Options{}
	}
	return Options{InProcess: &memoryHost{NATS: server}}
}

// clientOf returns a client of one of the agent's sockets, which is closed when the test ends.
func clientOf(t *testing.T, a *Agent, socket string) *client.Client {
	c := client.New(socket)
	if h, ok := a.o.InProcess.(*memoryHost); ok {
		c = client.NewWithDialer(socket, func(context.Context) (net.Conn, error) { return h.network.Dial(socket) })
	}
	t.Cleanup(c.Close)
	return c
}
