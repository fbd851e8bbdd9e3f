package admin

import (
	"github.com/fairlead/fairlead/internal/service/events"
	"github.com/fairlead/fairlead/internal/service/node"
	"github.com/fairlead/fairlead/internal/service/status"
	"github.com/fairlead/fairlead/internal/service/steps"
)

// Service implements the API calls that look up or change jobs, tenants and queues. It has no state of its own, and is
// safe for concurrent use.
type Service struct {
	node      *node.Node
	publisher *node.Publisher
	reporter  *status.Reporter
	emitter   *events.Emitter
	steps     *steps.Service
}

// New returns a Service that acts through n and the given services.
func New(n *node.Node, publisher *node.Publisher, reporter *status.Reporter, emitter *events.Emitter, steps *steps.Service) *Service {
	return &Service{node: n, publisher: publisher, reporter: reporter, emitter: emitter, steps: steps}
}
