// Package tracing records the life of each job as OpenTelemetry spans for its publish, wait, deliveries and
// settlements. The spans belong to the trace in the job's traceparent header.
//
//	app's span ─> publish ─┬─> wait     from when JetStream stored the job to its first delivery
//	                       ├─> deliver  from the delivery to its end ─> settle  until JetStream has confirmed it
//	                       └─> the handler's span, in whichever process runs the job
//
// If a publish has a traceparent, the publish span is a child of that span. Otherwise it starts a new trace. The job is
// stored with the context of the publish span instead of the publisher's context, so later spans of the job are
// children of the publish span. A job that was published without an agent keeps its own context. If it has none, its
// delivery starts a new trace.
//
// Tracing is off unless the standard OTEL_ environment variables enable it; see [FromEnvironment].
//
// # Guarantees
//
//   - A nil [Tracer] means that tracing is off: nothing is called, and headers pass through unchanged.
//   - Publishes and deliveries never wait for a collector. Spans are buffered in a bounded queue
//     (OTEL_BSP_MAX_QUEUE_SIZE, 2048), and dropped if it is full.
//   - An invalid setting is an error. The error lists all invalid settings at once, and never quotes a value that may
//     be secret.
//   - Span attributes contain no payload, header, job id or tenant key.
//   - Stop exports the remaining spans, and gives up when its context ends.
//
// # Non-guarantees
//
//   - Spans for waits and deliveries are created when these end, so they are lost if the process is killed.
//   - The duration of a wait compares two clocks: the NATS server's and this host's.
package tracing
