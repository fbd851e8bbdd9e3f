package agent

import (
	"context"

	"github.com/fairlead/fairlead/internal/apps/tracing"
)

// Tracer records OpenTelemetry spans. Call its Stop method after the agent has stopped.
type Tracer = tracing.Tracer

// TracerOptions describes the traced process. Its fields are Lookup, which is os.LookupEnv or a substitute, Logger,
// Version, and Agent, which is the agent's id.
type TracerOptions = tracing.Process

// NewTracer returns a tracer for [Options], configured by the standard OTEL_ environment variables. It returns nil if
// they do not enable tracing. Its errors wrap [ErrTracing].
func NewTracer(ctx context.Context, o TracerOptions) (*Tracer, error) {
	return tracing.FromEnvironment(ctx, o)
}
