package node

import (
	"context"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/metrics"
	"github.com/fairlead/fairlead/internal/apps/tracing"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/service/apierror"
)

// Publisher stores the jobs of this agent's apps and schedules, and reports each publish to the metrics and the tracer.
// It is safe for concurrent use.
type Publisher struct {
	steps   StepReserve
	node    *Node
	metrics *metrics.Metrics
	tracer  *tracing.Tracer // nil without tracing
}

// StepReserve keeps space for the steps of a queue's jobs, so that they can end when NATS is full.
type StepReserve interface {
	// AdmitPublish returns an error if a job with a payload of the given size would take that space. It can block for a
	// quarter of a second.
	AdmitPublish(def *config.Queue, size int) error
	// PublishFailed reports the broker's error for a publish. It does not block.
	PublishFailed(queue string, err error)
}

func (pub *Publisher) admit(def *config.Queue, p *broker.Publication, size int) error {
	if err := pub.node.Client.AdmitJob(p, def.Name); err != nil || def.Steps == nil {
		return err
	}
	return pub.steps.AdmitPublish(def, size)
}

// NewPublisher returns a publisher for a node. tracer may be nil.
func NewPublisher(n *Node, steps StepReserve, m *metrics.Metrics, tracer *tracing.Tracer) *Publisher {
	return &Publisher{steps: steps, node: n, metrics: m, tracer: tracer}
}

// Publish stores one job, and blocks until JetStream has confirmed it. Errors are API errors.
func (pub *Publisher) Publish(ctx context.Context, queue string, p broker.Publication) (broker.Receipt, error) {
	def, end := pub.begin(queue, &p)
	if err := pub.admit(def, &p, len(p.Data)); err != nil {
		return end(broker.Receipt{}, err)
	}
	return end(pub.node.Client.Publish(ctx, *def, p))
}

// PublishAsync is like [Publisher.Publish], but does not wait for the confirmation. It calls done once with the result,
// and done must not block.
func (pub *Publisher) PublishAsync(queue string, p broker.Publication, done func(broker.Receipt, error)) {
	def, end := pub.begin(queue, &p)
	if err := pub.admit(def, &p, len(p.Data)); err != nil {
		done(end(broker.Receipt{}, err))
		return
	}
	pub.node.Client.PublishAsync(def, p, func(r broker.Receipt, err error) { done(end(r, err)) })
}

// CheckPublish returns the API error that a publish would get now, or else whether it would be a duplicate. It stores
// and reserves nothing.
func (pub *Publisher) CheckPublish(ctx context.Context, queue string, p broker.Prospect) (duplicate bool, err error) {
	def := pub.definition(queue)
	if err = pub.admit(def, &p.Publication, p.Size); err == nil {
		duplicate, err = pub.node.Client.Check(ctx, def, p)
	}
	return duplicate, apierror.Publish(queue, err)
}

func (pub *Publisher) definition(queue string) *config.Queue {
	if applied, ok := pub.node.Applied(queue); ok {
		return applied
	}
	followed, _ := pub.node.Definition(queue)
	return &followed
}

// begin starts the tracing span of a publish. It returns the queue's definition, and a function that the caller must
// call once with the broker's result. That function calls [Publisher.AnnounceStored], finishes the span and updates the
// metrics. It returns the result, with any error converted to an API error.
func (pub *Publisher) begin(queue string, p *broker.Publication) (def *config.Queue, end func(broker.Receipt, error) (broker.Receipt, error)) {
	def = pub.definition(queue)
	span := func(broker.Receipt, error) {}
	if pub.tracer != nil {
		traced := *p // copy p, so that it escapes to the heap only when tracing is on
		span = pub.tracer.Publish(queue, &traced)
		*p = traced
	}
	hasSteps := def.Steps != nil
	return def, func(r broker.Receipt, err error) (broker.Receipt, error) {
		pub.AnnounceStored(queue, r, err)
		if err != nil && hasSteps {
			pub.steps.PublishFailed(queue, err)
		}
		err = apierror.Publish(queue, err)
		span(r, err)
		pub.metrics.Published(queue, r, err)
		return r, err
	}
}

// AnnounceStored tells the parts of this agent that fetch a queue's jobs that a new job was stored. It ignores failed,
// duplicate and delayed publishes. Call it before answering the publisher, so that a pull that follows the publish
// finds the job.
func (pub *Publisher) AnnounceStored(queue string, r broker.Receipt, err error) {
	if err != nil || r.Duplicate || r.Delayed != "" {
		return
	}
	pub.node.Member(queue).Stored(r.Seq)
	for _, c := range pub.node.Readers(queue) {
		c.Stored(queue)
	}
}
