package tracing

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"github.com/hashicorp/go-hclog"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	semconv "go.opentelemetry.io/otel/semconv/v1.43.0"

	"github.com/fairlead/fairlead/agent/broker/logthrottle"
)

// Process is the process that is traced.
type Process struct {
	// Lookup is os.LookupEnv, or what stands for it. What the SDK itself reads, it reads from the process's environment.
	Lookup  func(name string) (string, bool)
	Logger  hclog.Logger
	Version string
	Agent   string // the agent's id
}

// FromEnvironment returns the Tracer that the OTEL_ variables ask for, or nil when they ask for none: that is when none of
// OTEL_TRACES_EXPORTER, OTEL_EXPORTER_OTLP_ENDPOINT and OTEL_EXPORTER_OTLP_TRACES_ENDPOINT is set, or the first says none, or
// OTEL_SDK_DISABLED says true. Errors wrap [ErrEnvironment] and name every variable that cannot be used. The collector need
// not be there.
//
// What cannot be sent later on is logged, at most twice a minute. The SDK reports that process-wide, so that the log is that
// of the last call.
func FromEnvironment(ctx context.Context, p Process) (*Tracer, error) {
	e := environment(p.Lookup)
	if !e.tracingEnabled() {
		return nil, e.check(settings[:1])
	}
	if err := e.check(settings); err != nil {
		return nil, err
	}
	res, err := resource.New(ctx, resource.WithTelemetrySDK(), resource.WithHost(),
		resource.WithAttributes(semconv.ServiceName("fairlead"), semconv.ServiceVersion(p.Version), semconv.ServiceInstanceID(p.Agent)),
		resource.WithFromEnv()) // the last one wins
	if err != nil {
		return nil, fmt.Errorf("%w: OTEL_RESOURCE_ATTRIBUTES is not a list such as team=payments,stage=live", ErrEnvironment)
	}
	transport := otlptracehttp.NewClient()
	if e.get("PROTOCOL") == "grpc" {
		transport = otlptracegrpc.NewClient()
	}
	exporter, err := otlptrace.New(ctx, transport)
	if err != nil {
		return nil, fmt.Errorf("%w: the exporter cannot be created: %w", ErrEnvironment, err)
	}
	log := logthrottle.New(p.Logger)
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { log.Warn("spans cannot be sent, and are dropped", "error", err) }))
	return New(sdk.NewBatchSpanProcessor(exporter), res), nil
}

// setting is an environment variable, and its valid values.
type setting struct {
	name    string // OTEL_…; else that of an exporter, which can be set for traces alone
	pattern string // a regular expression for the whole value; "" is a file that can be read
	hint    string // what would be right
	// secret is of values that can have a password in them, and are never repeated.
	secret bool
}

const numberPattern = "[1-9][0-9]{0,5}"

// settings are all that are checked, and the first one also when nobody asks for traces.
var settings = []setting{
	{name: "OTEL_SDK_DISABLED", pattern: "(?i)true|false", hint: "true or false"},
	{name: "OTEL_TRACES_EXPORTER", pattern: "(?i)otlp|none", hint: "otlp or none"},
	{name: "PROTOCOL", pattern: "http/protobuf|grpc", hint: "http/protobuf or grpc"},
	{name: "ENDPOINT", pattern: `https?://[^/%\s]+(/\S*)?`, hint: "an address such as http://collector:4318", secret: true},
	{name: "COMPRESSION", pattern: "gzip|none", hint: "gzip or none"},
	{name: "TIMEOUT", pattern: numberPattern, hint: "a whole number of milliseconds, without a unit"},
	{name: "HEADERS", pattern: `(\s*[^=,\s]+\s*=([^%,]|%[0-9a-fA-F]{2})*(,|$))+`, hint: "a list such as name=value,other=value, with values percent-encoded", secret: true},
	{name: "CERTIFICATE"}, {name: "CLIENT_CERTIFICATE"}, {name: "CLIENT_KEY"},
	{name: "OTEL_TRACES_SAMPLER", pattern: "(?i)(parentbased_)?(always_on|always_off|traceidratio)", hint: "always_on, always_off or traceidratio, optionally with the prefix parentbased_"},
	{name: "OTEL_TRACES_SAMPLER_ARG", pattern: `0|1|[01]?\.[0-9]+|[0-9.]+e-[0-9]+`, hint: "a number from 0 to 1"},
	// A message carries the headers of W3C Trace Context, and nothing else of this kind.
	{name: "OTEL_PROPAGATORS", pattern: `\s*(tracecontext|baggage)\s*(,\s*(tracecontext|baggage)\s*)*`, hint: "tracecontext, because jobs carry no other format"},
	{name: "OTEL_BSP_SCHEDULE_DELAY", pattern: numberPattern, hint: "a whole number of milliseconds, without a unit"},
	{name: "OTEL_BSP_EXPORT_TIMEOUT", pattern: numberPattern, hint: "a whole number of milliseconds, without a unit"},
	{name: "OTEL_BSP_MAX_QUEUE_SIZE", pattern: numberPattern, hint: "a whole number"},
	{name: "OTEL_BSP_MAX_EXPORT_BATCH_SIZE", pattern: numberPattern, hint: "a whole number"},
}

// environment looks variables up.
type environment func(name string) (string, bool)

// find returns a setting and the variable that it is in: for an exporter the one for traces alone, else the common one. Empty is unset,
// as the specification says.
func (e environment) find(name string) (value, variable string) {
	variables := []string{name}
	if !strings.HasPrefix(name, "OTEL_") {
		variables = []string{"OTEL_EXPORTER_OTLP_TRACES_" + name, "OTEL_EXPORTER_OTLP_" + name}
	}
	for _, variable = range variables {
		value, _ = e(variable)
		if value = strings.TrimSpace(value); value != "" {
			break
		}
	}
	return value, variable
}

func (e environment) get(name string) string {
	value, _ := e.find(name)
	return value
}

// tracingEnabled reports whether anybody asks for traces.
func (e environment) tracingEnabled() bool {
	exporter := e.get("OTEL_TRACES_EXPORTER")
	return !strings.EqualFold(e.get("OTEL_SDK_DISABLED"), "true") && exporter != "none" && (exporter != "" || e.get("ENDPOINT") != "")
}

// check names all that is set and cannot be used.
func (e environment) check(list []setting) error {
	var problems []string
	for _, s := range list {
		value, variable := e.find(s.name)
		if value == "" {
			continue
		}
		if s.pattern == "" {
			if _, err := os.ReadFile(value); err != nil {
				if named, ok := errors.AsType[*fs.PathError](err); ok {
					err = named.Err // without the path, which may be the key itself
				}
				problems = append(problems, fmt.Sprintf("%s names a file that cannot be read: %v", variable, err))
			}
		} else if !regexp.MustCompile(`^(` + s.pattern + `)$`).MatchString(value) {
			is := fmt.Sprintf("is %q", value)
			if s.secret {
				is = "cannot be used"
			}
			problems = append(problems, fmt.Sprintf("%s %s: give %s", variable, is, s.hint))
		}
	}
	if problems == nil {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrEnvironment, strings.Join(problems, "; "))
}
