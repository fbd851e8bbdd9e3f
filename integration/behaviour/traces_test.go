//go:build long

package behaviour

import (
	"strings"
	"testing"

	traces "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const (
	appTrace = "0af7651916cd43dd8448eb211c80319c"
	appSpan  = "b7ad6b7169203331"
)

// traceparent is what an app sends that records the trace of this digit.
func traceparent(digit string) (header, trace string) {
	trace = appTrace[:31] + digit
	return "00-" + trace + "-" + appSpan + "-01", trace
}

// A message is one trace from its publisher's span to its settlement, and whoever works on it can continue it.
func TestTraces(t *testing.T) {
	harness.Parallel(t)
	c := startCollector(t)
	server := harness.StartNATS(t)
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: harness.ThreeLevels, Env: c.env("OTEL_SERVICE_NAME=orders", "OTEL_EXPORTER_OTLP_HEADERS=authorization=Bearer%20canary-token")})
	app := a.App("main")

	header, trace := traceparent("1")
	a.Publish("jobs", "canary-payload", "traceparent", header, "tracestate", "vendor=1", api.HeaderKey, "canary-tenant", api.HeaderID, "canary-id", api.HeaderPrefix+"X", "canary-header")
	d := app.Pull(1, harness.Timeout)[0]
	harness.Equal(t, "ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
	all := c.await(trace, "publish jobs", "wait jobs", "deliver jobs", "settle jobs")
	publish, wait, deliver, settle := all["publish jobs"], all["wait jobs"], all["deliver jobs"], all["settle jobs"]
	harness.Equal(t, "publish's parent", publish.parent, appSpan)
	harness.Equal(t, "wait's parent", wait.parent, publish.id)
	harness.Equal(t, "deliver's parent", deliver.parent, publish.id)
	harness.Equal(t, "settle's parent", settle.parent, deliver.id)
	harness.Equal(t, "what the app gets", d.Headers["traceparent"], "00-"+trace+"-"+publish.id+"-01")
	harness.Equal(t, "trace state", d.Headers["tracestate"], "vendor=1")
	harness.Equal(t, "publish's kind", publish.kind, traces.Span_SPAN_KIND_PRODUCER)
	harness.Equal(t, "deliver's kind", deliver.kind, traces.Span_SPAN_KIND_CONSUMER)
	harness.Equal(t, "result", settle.attributes["fairlead.result"], "ack")
	if publish.began > wait.ended || wait.ended > deliver.ended || deliver.began > settle.began || settle.ended > deliver.ended {
		t.Errorf("out of order: %+v", all)
	}

	// A line of a batch, a failure and its second try, and next.
	header, trace = traceparent("2")
	a.BatchText("jobs", []byte(`{"data":"m","headers":{"traceparent":"`+header+`"}}`))
	d = app.Pull(1, harness.Timeout)[0]
	harness.Equal(t, "nack", a.SettleOne(d, api.Settlement{Result: api.Nack, Delay: "0s", Reason: "canary-reason"}), api.StatusOK)
	first := c.await(trace, "publish jobs", "wait jobs", "deliver jobs", "settle jobs")
	if !first["deliver jobs"].failed || first["publish jobs"].failed {
		t.Errorf("a nack is no failure: %+v", first)
	}
	d = app.Pull(1, harness.Timeout)[0]
	harness.Equal(t, "attempt", d.Attempt, 2)
	harness.Equal(t, "the second try's context", d.Headers["traceparent"], "00-"+trace+"-"+first["publish jobs"].id+"-01")
	harness.Equal(t, "ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
	harness.Eventually(t, "the second try is a span of the same trace", harness.Timeout, func() bool {
		return c.await(trace, "publish jobs", "wait jobs", "deliver jobs", "settle jobs")["settle jobs"].attributes["fairlead.result"] == "ack"
	})

	// Without a context, the publish begins a trace.
	a.Publish("jobs", "m")
	d = app.Pull(1, harness.Timeout)[0]
	parts := strings.Split(d.Headers["traceparent"], "-")
	if len(parts) != 4 {
		t.Fatalf("the app gets the context %q", d.Headers["traceparent"])
	}
	harness.Equal(t, "ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
	own := c.await(parts[1], "publish jobs", "wait jobs", "deliver jobs", "settle jobs")
	harness.Equal(t, "its parent", own["publish jobs"].parent, "")
	harness.Equal(t, "its id", own["publish jobs"].id, parts[2])

	// A trace that is not recorded stays so.
	header = "00-" + appTrace[:31] + "3-" + appSpan + "-00"
	a.Publish("jobs", "m", "traceparent", header)
	d = app.Pull(1, harness.Timeout)[0]
	if got := d.Headers["traceparent"]; !strings.HasPrefix(got, header[:35]) || !strings.HasSuffix(got, "-00") {
		t.Errorf("the app gets the context %q of an unrecorded trace", got)
	}
	harness.Equal(t, "ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)

	// The last spans are sent before the agent ends.
	header, trace = traceparent("4")
	a.Publish("jobs", "m", "traceparent", header)
	a.Stop()
	c.await(trace, "publish jobs")

	c.mu.Lock()
	defer c.mu.Unlock()
	harness.Equal(t, "credentials for the collector", c.headers.Get("Authorization"), "Bearer canary-token")
	if !c.services["orders"] || len(c.services) != 1 {
		t.Errorf("services: %v", c.services)
	}
	if strings.Contains(string(c.raw), "canary") {
		t.Error("a span has a payload, a key, an id, a header or a reason in it")
	}
	if text := a.Stderr.String(); strings.Contains(text, "canary-token") {
		t.Error("the log has credentials in it")
	}
	for _, s := range c.spans {
		if s.trace == appTrace[:31]+"3" {
			t.Errorf("a span of an unrecorded trace: %+v", s)
		}
	}
}
