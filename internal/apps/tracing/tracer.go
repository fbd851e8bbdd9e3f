package tracing

import (
	"context"
	"errors"
	"maps"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	semconv "go.opentelemetry.io/otel/semconv/v1.43.0"
	"go.opentelemetry.io/otel/trace"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/broker"
)

// Span attributes for which the OpenTelemetry semantic conventions have no name.
const (
	attributePriority = attribute.Key("fairlead.priority")
	attributeAttempt  = attribute.Key("fairlead.attempt")
	attributeSeq      = attribute.Key("fairlead.seq")
	attributeResult   = attribute.Key("fairlead.result")
)

// propagator reads and writes the W3C Trace Context headers of a job.
var propagator = propagation.TraceContext{}

// Tracer creates the spans for jobs. It is safe for concurrent use, and only Stop blocks.
type Tracer struct {
	provider *sdk.TracerProvider
	tracer   trace.Tracer
}

// New returns a Tracer that sends its spans to the given processor. res identifies this process in the spans.
func New(spans sdk.SpanProcessor, res *resource.Resource) *Tracer {
	// The SDK takes the sampler from OTEL_TRACES_SAMPLER. By default it follows the parent span's decision, and samples
	// every span without a parent.
	provider := sdk.NewTracerProvider(sdk.WithSpanProcessor(spans), sdk.WithResource(res))
	return &Tracer{provider: provider, tracer: provider.Tracer("github.com/fairlead/fairlead")}
}

// Stop exports the remaining spans, and waits until that is done or ctx ends. The Tracer cannot be used afterwards.
// Stop can be called more than once, and on a nil Tracer.
func (t *Tracer) Stop(ctx context.Context) error {
	if t == nil {
		return nil
	}
	return t.provider.Shutdown(ctx)
}

// Publish starts the span for a publish, and writes the span's trace context into p.Headers. The caller must call the
// returned function once, with the result of the publish.
func (t *Tracer) Publish(queue string, p *broker.Publication) (end func(broker.Receipt, error)) {
	ctx := propagator.Extract(context.Background(), propagation.MapCarrier(p.Headers))
	ctx, span := t.tracer.Start(ctx, "publish "+queue, trace.WithSpanKind(trace.SpanKindProducer), trace.WithAttributes(
		semconv.MessagingSystemKey.String("nats"), semconv.MessagingDestinationName(queue),
		semconv.MessagingOperationName("publish"), semconv.MessagingOperationTypeSend,
		semconv.MessagingMessageBodySize(len(p.Data)),
	))
	headers := maps.Clone(p.Headers) // do not modify the caller's map
	if headers == nil {
		headers = map[string]string{}
	}
	propagator.Inject(ctx, propagation.MapCarrier(headers))
	p.Headers = headers
	return func(r broker.Receipt, err error) {
		if err != nil {
			code := errorType(err)
			span.SetAttributes(semconv.ErrorTypeKey.String(code))
			span.SetStatus(codes.Error, code)
		} else {
			span.SetAttributes(attributePriority.Int(r.Level), attributeSeq.Int64(int64(r.Seq)))
			if r.Duplicate {
				span.SetAttributes(attributeResult.String("duplicate"))
			}
		}
		span.End()
	}
}

// errorType returns the API code of err for a span, or "_OTHER" if it has none. The error's text is not used, because
// it may contain data that does not belong in a trace.
func errorType(err error) string {
	if e := new(api.Error); errors.As(err, &e) {
		return string(e.Code)
	}
	return "_OTHER"
}

// Handed records a span for the time that each delivered job waited in its queue. It does so only for a job's first
// run, and only if the job belongs to a trace. It implements delivery.Observer.
func (t *Tracer) Handed(ds []delivery.Delivery) {
	now := time.Now()
	for i := range ds {
		m := ds[i].Message
		ctx := messageContext(m)
		if !m.IsFirstRun() || !trace.SpanContextFromContext(ctx).IsValid() {
			continue // the wait would include a backoff or a snooze, or the job has no trace yet
		}
		began := now.Add(min(m.EnqueuedAt.Sub(now), 0)) // the hosts' clocks can differ, so never start in the future
		_, span := t.tracer.Start(ctx, "wait "+m.Queue, trace.WithTimestamp(began), messageAttributes(m, "wait"))
		span.End(trace.WithTimestamp(now))
	}
}

// Ended records a span for a delivery that has ended. If the app reported a result, such as an ack, Ended adds a child
// span for handling that report. It implements delivery.Observer.
func (t *Tracer) Ended(m *broker.Message, how delivery.Result, took delivery.Took) {
	now := time.Now()
	result := trace.WithAttributes(attributeAttempt.Int(m.Attempt), attributeResult.String(how.String()))
	ctx, span := t.tracer.Start(messageContext(m), "deliver "+m.Queue, trace.WithSpanKind(trace.SpanKindConsumer), trace.WithTimestamp(now.Add(-took.Held)),
		messageAttributes(m, "deliver"), result, trace.WithAttributes(semconv.MessagingOperationTypeReceive))
	if took.Settling > 0 {
		_, settle := t.tracer.Start(ctx, "settle "+m.Queue, trace.WithSpanKind(trace.SpanKindClient), trace.WithTimestamp(now.Add(-took.Settling)),
			messageAttributes(m, how.String()), result, trace.WithAttributes(semconv.MessagingOperationTypeSettle))
		settle.End(trace.WithTimestamp(now))
	}
	if how != delivery.Acked && how != delivery.AlreadyFinished && how != delivery.Drained && how != delivery.Snoozed {
		span.SetAttributes(semconv.ErrorTypeKey.String(how.String()))
		span.SetStatus(codes.Error, how.String())
	}
	span.End(trace.WithTimestamp(now))
}

// messageContext returns a context with the trace context from the job's headers, if it has any.
func messageContext(m *broker.Message) context.Context {
	return propagator.Extract(context.Background(), propagation.MapCarrier(m.Headers))
}

// messageAttributes returns the span attributes that describe a job and the operation performed on it.
func messageAttributes(m *broker.Message, operation string) trace.SpanStartEventOption {
	return trace.WithAttributes(
		semconv.MessagingSystemKey.String("nats"), semconv.MessagingDestinationName(m.Queue), semconv.MessagingOperationName(operation),
		attributePriority.Int(m.Level), attributeSeq.Int64(int64(m.Seq)),
	)
}
