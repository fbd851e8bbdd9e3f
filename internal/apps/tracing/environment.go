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

	"github.com/fairlead/fairlead/internal/base/logthrottle"
)

// Process describes the process to be traced, and gives access to its environment and log.
type Process struct {
	// Lookup is os.LookupEnv or a substitute. The OpenTelemetry SDK reads its own variables directly from the process's
	// environment.
	Lookup  func(name string) (string, bool)
	Logger  hclog.Logger
	Version string
	Agent   string // the agent's id
}

// FromEnvironment returns a Tracer configured by the OTEL_ environment variables, or nil if they do not enable tracing.
// Tracing is enabled if OTEL_TRACES_EXPORTER, OTEL_EXPORTER_OTLP_ENDPOINT or OTEL_EXPORTER_OTLP_TRACES_ENDPOINT is set,
// unless OTEL_TRACES_EXPORTER is none or OTEL_SDK_DISABLED is true. Errors wrap [ErrEnvironment] and name every invalid
// variable. The collector does not have to be reachable.
//
// Later export failures are logged at most twice a minute. The SDK has one error handler for the whole process, so they
// go to the logger of the most recent call.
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
		resource.WithFromEnv()) // the last option takes precedence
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

// setting describes an environment variable and its valid values.
type setting struct {
	name    string // a full OTEL_ name, or the suffix of an exporter variable; see find
	pattern string // must match the whole value; if empty, the value must name a readable file
	hint    string // describes the valid values in error messages
	// secret is true if the value may contain a password, and must not appear in error messages.
	secret bool
}

const numberPattern = "[1-9][0-9]{0,5}"

// settings lists the variables that are validated. The first is validated even if tracing is off.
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
	// Jobs carry only the headers of W3C Trace Context, so other propagators cannot work.
	{name: "OTEL_PROPAGATORS", pattern: `\s*(tracecontext|baggage)\s*(,\s*(tracecontext|baggage)\s*)*`, hint: "tracecontext, because jobs carry no other format"},
	{name: "OTEL_BSP_SCHEDULE_DELAY", pattern: numberPattern, hint: "a whole number of milliseconds, without a unit"},
	{name: "OTEL_BSP_EXPORT_TIMEOUT", pattern: numberPattern, hint: "a whole number of milliseconds, without a unit"},
	{name: "OTEL_BSP_MAX_QUEUE_SIZE", pattern: numberPattern, hint: "a whole number"},
	{name: "OTEL_BSP_MAX_EXPORT_BATCH_SIZE", pattern: numberPattern, hint: "a whole number"},
}

// environment looks up environment variables, like os.LookupEnv.
type environment func(name string) (string, bool)

// find returns the value of a setting, and the name of the variable that supplied it. For an exporter setting such as
// "ENDPOINT", the variable for traces takes precedence over the general one. An empty value counts as unset, as the
// OpenTelemetry specification requires.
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

// tracingEnabled reports whether the environment turns tracing on.
func (e environment) tracingEnabled() bool {
	exporter := e.get("OTEL_TRACES_EXPORTER")
	return !strings.EqualFold(e.get("OTEL_SDK_DISABLED"), "true") && !strings.EqualFold(exporter, "none") && (exporter != "" || e.get("ENDPOINT") != "")
}

// check validates the settings in list that have a value. It returns one error that names all the invalid variables, or
// nil.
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
					err = named.Err // omit the path, which may be the private key itself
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
