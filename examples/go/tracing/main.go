// Command tracing continues a publisher's OpenTelemetry trace in the worker, with middleware.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/fairlead/fairlead/client"
)

var tracer = otel.Tracer("shop")

// publish sends the trace of ctx with the job, in the headers traceparent and tracestate.
func publish(ctx context.Context, queue string, m client.Message) error {
	if m.Headers == nil {
		m.Headers = map[string]string{}
	}
	propagation.TraceContext{}.Inject(ctx, propagation.MapCarrier(m.Headers))
	_, err := client.Publish(ctx, queue, m)
	return err
}

// traced is middleware that gives each run of a job a span in the publisher's trace.
func traced(next client.Handler) client.Handler {
	return func(ctx context.Context, m *client.Message) error {
		ctx = propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier(m.Headers))
		ctx, span := tracer.Start(ctx, "process "+m.Queue, trace.WithSpanKind(trace.SpanKindConsumer))
		defer span.End()
		err := next(ctx, m)
		if err != nil && !errors.Is(err, client.ErrSnoozed) { // a snooze or a pause is not a failure
			span.SetStatus(codes.Error, err.Error())
		}
		return err
	}
}

func ship(ctx context.Context, _ *client.Message) error {
	_, span := tracer.Start(ctx, "print label")
	defer span.End()
	return nil
}

func run(ctx context.Context) error {
	// An app registers its exporter here. The recorder lets this program print the spans.
	recorder := tracetest.NewSpanRecorder()
	otel.SetTracerProvider(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder)))

	request, checkout := tracer.Start(ctx, "checkout")
	err := publish(request, "orders", client.Message{Data: []byte("order 17"), Key: "acme"})
	checkout.End()
	if err != nil {
		return err
	}
	if err := client.Work(ctx, "orders", 10, ship, client.Use(traced), client.UntilEmpty()); err != nil {
		return err
	}
	for _, span := range recorder.Started() {
		fmt.Printf("%s, in the checkout's trace: %t\n", span.Name(), span.SpanContext().TraceID() == checkout.SpanContext().TraceID())
	}
	return nil
}

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}
