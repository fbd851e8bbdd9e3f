//go:build long

package behaviour

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func gzipOf(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return b.String()
}

func awaitLog(a *harness.Agent, wants ...string) {
	a.T.Helper()
	for _, want := range wants {
		harness.Eventually(a.T, "the log says "+want, harness.Timeout, func() bool { return strings.Contains(a.Stderr.String(), want) })
	}
}

func TestInputOfBatchFiles(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartDev(t, "--no-dashboard")
	publish := func(queue, file string) string {
		out, errs, _ := harness.CommandWithInput(t, a, file, "publish", queue, "--batch", "-")
		return out + errs
	}
	const two = "{\"data\":\"a\"}\r\n{\"data\":\"b\"}\r\n"
	wide := "\xff\xfe" + strings.Join(strings.Split(two, ""), "\x00") + "\x00"
	for file, want := range map[string][]string{ // data, level, key, id, headers
		"\ufeff" + two: {"a 1   map[]", "b 1   map[]"},
		wide:           {"a 1   map[]", "b 1   map[]"},

		`{"data":"a","priority":"HIGH"}`:                                     {"a 0   map[]"},
		`{"data":"a","priority":2.0,"weight":5e-1}`:                          {"a 2   map[]"},
		`{"data":"a","key":42,"id":12345678901234567890}`:                    {"a 1 42 12345678901234567890 map[]"},
		`{"data":"a","key":null,"id":null,"replace":null,"at":null}`:         {"a 1   map[]"},
		`{"data":"a","replace":"False","headers":{"n":1,"b":true,"z":null}}`: {"a 1   map[b:true n:1]"},
		`{"data_base64":"Pz8_Pw"}`:                                           {"???? 1   map[]"},
	} {
		harness.WantText(t, publish("default", file), `"failed":0`)
		for i, d := range a.App("default").Take(len(want), 1) {
			harness.Equal(t, file, fmt.Sprintf("%s %d %s %s %v", d.Payload(), d.Priority, d.Key, d.ID, d.Headers), want[i])
		}
	}
	const array = "[\n{\"data\":\"a\"},\n{\"data\":\"b\"}\n]\n"
	for file, cause := range map[string]string{
		array: "JSON array", `{"data":"a",}`: "closing bracket", wide[2:]: "UTF-16", `{'data':'a'}`: "double quotes", `{"data":"a"},`: "not a comma",
		`{"data":"a","delay":30}`: "needs a unit", `{"data":"a","at":"2026-12-01 10:00:00"}`: "no time zone",
	} {
		for _, r := range a.BatchText("default", []byte(file)) {
			harness.WantText(t, fmt.Sprint(r.Error), cause)
		}
	}
	harness.WantText(t, publish("default", array), "one job on each line")
	a.App("default").WantEmpty()

	long := strings.Repeat("a", 50_000)
	publish("packed", `{"compress":"gzip","data":"`+long+`"}`)
	harness.Equal(t, "stored compressed", a.Queue("packed").Bytes < 5_000, true)
	harness.Equal(t, "delivered whole", harness.Payloads(a.App("packed").Take(1, 1))[0] == long, true)

	due := time.Now().Add(48 * time.Hour).Truncate(time.Second).Add(250 * time.Millisecond)
	publish("default", `{"data":"a","at":"`+due.In(time.FixedZone("", 7200)).Format("2006-01-02 15:04:05.000000-07:00")+`"}`)
	list, _, _ := harness.Command(t, a, "delayed", "list", "default", "-o", "json")
	harness.WantText(t, list, due.UTC().Format(time.RFC3339Nano))
	harness.WantText(t, publish("default", `{"data":"a","delay":"1d","ttl":"24h"}`), "due in 24h0m0s")
	out, _, _ := harness.Command(t, a, "publish", "default", "--delay", "1d", "--ttl", "2 weeks", "--header", "X-A: b=c", "x")
	harness.WantText(t, out, `"delayed"`)
}

func TestInputOfPayloads(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: q, fair_share: {key_from: {json: $.tenant.id}}, limits: {max_payload: 64Ki}}]"})
	const payload = `{"score": NaN, "tenant": {"id": "acme"}}`
	a.Publish("q", payload)
	a.Publish("q", gzipOf(payload), "Content-Encoding", "gzip")
	if _, _, err := a.Call(a.HTTP, "POST", "/v1/queues/q/batch", []byte(gzipOf(fmt.Sprintf(`{"data":%q}`, payload))), "Content-Encoding", "gzip"); err != nil {
		t.Fatal(err)
	}
	for _, d := range a.App("q").Take(3, 1) {
		harness.Equal(t, "key and payload", d.Key+string(d.Payload()), "acme"+payload)
	}
	for body, want := range map[string]string{"not compressed at all": "Content-Encoding", gzipOf(payload)[:30]: "Content-Encoding", gzipOf(strings.Repeat("a", 1<<20)): "65536 bytes"} {
		_, refused := a.TryPublish("q", body, "Content-Encoding", "gzip")
		harness.WantText(t, fmt.Sprint(refused), want)
	}
	a.Publish("q", "{}", "X-Fairlead-Key", "acme")
	awaitLog(a, "key_from of queue q found no key", "header=X-Fairlead-Key")
}

func TestInputOfPlainNATSPublishers(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: "queues: [{name: q, compress: {min_bytes: 1}, plans: {gold: {}}}]"})
	a.Publish("q", strings.Repeat("a", 999), api.HeaderID, "1", api.HeaderReplace, "true", api.HeaderDelay, "10ms", api.HeaderTTL, "1h",
		api.HeaderPlan, "Gold", api.HeaderWeight, "2", api.HeaderCost, "3", api.HeaderTimeout, "1m")
	a.App("q").Take(1, 1)
	publish := server.Publisher()
	publish("fl.q.q.d.a", "expired", "Fairlead-Expires", "2020-01-01 10:00:00+00:00")
	publish("fl.q.q.d.a", "expired", "fairlead-ttl", "1ns")
	publish("fl.q.q.d.a", "fresh", "Fairlead-TTL", "1d", "Fairlead-Header-Region", "eu", "Fairlead-Plan", "GOLD")
	d := a.App("q").Take(1, 1)[0]
	harness.Equal(t, "payload and header", string(d.Payload())+" "+d.Headers["region"], "fresh eu")
	sent := time.Now()
	publish("fl.q.q.d.a", "in an hour", "Fairlead-At", sent.Add(time.Hour).Format(time.RFC3339))
	publish("fl.q.q.d.a", "soon", "fairlead-delay", "500ms")
	d = a.App("q").Take(1, 1)[0]
	if waited := time.Since(sent); string(d.Payload()) != "soon" || d.Attempt != 1 || waited < 500*time.Millisecond {
		t.Errorf("attempt %d of %q came after %v", d.Attempt, d.Payload(), waited)
	}
	harness.Equal(t, "delayed", a.Queue("q").Delayed, 1)
	harness.Equal(t, "warnings of headers that work", strings.Count(a.Stderr.String(), "has no effect"), 0)

	for name, value := range map[string]string{
		"Delay": "-1h", "At": "2999-01-01T00:00:00Z", "Priority": "0", "Key": "b", "Replace": "true", "Compress": "gzip", "Plan": "none",
		"Expires": "2020-01-01", "TTL": "30", "Weight": "1,5", "Cost": "-1", "Timeout": "soon", "Prority": "0",
	} {
		publish("fl.q.q.d.a", name, "Fairlead-"+name, value)
		harness.Equal(t, "payload", harness.Payloads(a.App("q").Take(1, 1))[0], name)
		awaitLog(a, "header=Fairlead-"+name)
	}
}

func TestInputOfCommands(t *testing.T) {
	harness.Parallel(t)
	file := filepath.Join(harness.TempDir(t), "f.yaml")
	if err := os.WriteFile(file, []byte("nats: {embedded: {}}\nqueues: [{name: q}]\nlisten: {socket: 'tcp://localhost:80'}"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, errs, code := harness.Command(t, nil, "validate", "--config", file)
	harness.Equal(t, "exit code for a network address", code, 78)
	harness.WantText(t, errs, "listen.socket", "only on Unix sockets")
	out, _, _ := harness.Command(t, nil, "schema", "-o", "markdown")
	harness.WantText(t, out, "| `queues[].ttl` |")
	out, _, _ = harness.Command(t, harness.StartDev(t, "--no-dashboard"), "top", "--once", "--interval", "200ms")
	harness.WantText(t, out, "default")
}
