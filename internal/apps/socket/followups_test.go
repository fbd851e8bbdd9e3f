package socket

import (
	"context"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker"
)

// eventsAsJobs stores each event among the jobs of an agent.
type eventsAsJobs struct {
	Agent
	Events
}

func (eventsAsJobs) Subscribers(string) []config.Queue { return nil }

func (e eventsAsJobs) Emit(ctx context.Context, p broker.Publication, _ []config.Queue) (broker.Receipt, error) {
	return e.Publish(ctx, "orders", p)
}

func TestOnlyARunningDeliveryMarksAPublish(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Events = eventsAsJobs{Agent: o.Agent} })
	r.add(message(1), message(2))
	pulled := lines(t, r.call("POST", pullPath+"?max=2", ""))
	running, ended := pulled[0].Token, pulled[1].Token
	r.call("POST", "/v1/messages/"+ended+"/ack", "")
	for _, path := range []string{ordersPath, "/v1/queues/orders/batch", "/v1/events/paid"} {
		for _, token := range []string{running, ended, "other" + running, "nonsense", ""} {
			before := len(r.stored())
			a := r.call("POST", path, `{"data":"x"}`, api.HeaderDelivery, token)
			if got := r.stored()[before:]; len(got) != 1 || got[0].FromHandler != (token == running) || len(got[0].Headers) > 0 {
				t.Errorf("%s with the token %q answered %s, and stored %+v", path, token, a.body, got)
			}
		}
	}
}
