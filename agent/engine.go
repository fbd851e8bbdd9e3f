package agent

import (
	"context"
	"errors"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/capsule"
	"github.com/fairlead/fairlead/agent/delivery"
	"github.com/fairlead/fairlead/agent/internal/core/adhoc"
	"github.com/fairlead/fairlead/agent/internal/service/apierror"
	"github.com/fairlead/fairlead/config"
)

// engine is the agent as its parts see it: a socket.Agent, a delivery.Leaders, an overview.Source and most of a metrics.Source, where its methods
// are described. The sockets ask only for queues and capsules of the file, which loses none while the agent runs, and for ad hoc capsules of
// those queues.
type engine struct{ *Agent }

func (e engine) Definition(queue string) (config.Queue, bool) { return e.followed(queue) }

func (e engine) Publish(ctx context.Context, queue string, p broker.Publication) (broker.Receipt, error) {
	def, end := e.begin(queue, &p)
	return end(e.client.Publish(ctx, *def, p))
}

func (e engine) PublishAsync(queue string, p broker.Publication, done func(broker.Receipt, error)) {
	def, end := e.begin(queue, &p)
	e.client.PublishUnder(def, p, func(r broker.Receipt, err error) { done(end(r, err)) })
}

// begin begins the span of a publish. end is to be called once, with what came of it, and returns what its publisher is told.
func (e engine) begin(queue string, p *broker.Publication) (def *config.Queue, end func(broker.Receipt, error) (broker.Receipt, error)) {
	if applied, ok := e.applied.Load(queue); ok {
		def = applied.(*config.Queue)
	} else {
		followed, _ := e.followed(queue)
		def = &followed
	}
	span := func(broker.Receipt, error) {}
	if e.o.Tracer != nil {
		traced := *p // so that only a traced one moves to the heap
		span = e.o.Tracer.Publish(queue, &traced)
		*p = traced
	}
	return def, func(r broker.Receipt, err error) (broker.Receipt, error) {
		e.stored(queue, r, err)
		err = apierror.Publish(queue, err)
		span(r, err)
		e.numbers.Published(queue, r, err)
		return r, err
	}
}

// stored tells the capsules of a new message before its publisher is answered: a pull that comes after the publish knows of it.
func (e engine) stored(queue string, r broker.Receipt, err error) {
	if err != nil || r.Duplicate || r.Delayed != "" {
		return
	}
	e.seat(queue).Stored(r.Seq)
	for _, c := range e.readers(queue) {
		c.Stored(queue)
	}
}

func (e engine) Pull(ctx context.Context, name string, r capsule.Request) ([]*broker.Message, delivery.Owner, error) {
	for c := (*capsule.Capsule)(nil); ; {
		var err error
		if c, err = e.capsuleFor(name, c); c == nil {
			return nil, nil, err
		}
		messages, err := c.Pull(ctx, r)
		switch stopped := errors.Is(err, capsule.ErrStopped); {
		case stopped && adhoc.Is(name) && !closed(e.drainBegan):
			continue // it was removed as unused a moment ago
		case stopped:
			return nil, c, nil
		case err != nil && ctx.Err() == nil:
			err = apierror.Broker(err)
		}
		return messages, c, err
	}
}

func (e engine) Capsules() []config.Capsule { return e.settings().Capsules }
