package admin

import (
	"github.com/fairlead/fairlead/agent/internal/service/events"
	"github.com/fairlead/fairlead/agent/internal/service/node"
	"github.com/fairlead/fairlead/agent/internal/service/status"
)

// Service carries out the calls. It has no state of its own, and is safe for several goroutines. The interfaces of package socket describe
// its methods.
type Service struct {
	node      *node.Node
	publisher *node.Publisher
	reporter  *status.Reporter
	emitter   *events.Emitter
}

// New returns the service of a node.
func New(n *node.Node, publisher *node.Publisher, reporter *status.Reporter, emitter *events.Emitter) *Service {
	return &Service{node: n, publisher: publisher, reporter: reporter, emitter: emitter}
}
