package integration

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
)

func gzipOf(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return b.String()
}

func (a *agent) awaitLog(wants ...string) {
	a.t.Helper()
	for _, want := range wants {
		eventually(a.t, "the log says "+want, patience, func() bool { return strings.Contains(a.errs.String(), want) })
	}
}

func TestInputOfBatchFiles(t *testing.T) {
	slow(t)
	t.Parallel()
	a := startDev(t, "--no-dashboard")
	publish := func(queue, file string) string {
		out, errs, _ := commandWithInput(t, a, file, "publish", queue, "--batch", "-")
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
		wantText(t, publish("default", file), `"failed":0`)
		for i, d := range a.app("default").take(len(want), 1) {
			equal(t, file, fmt.Sprintf("%s %d %s %s %v", d.Payload(), d.Priority, d.Key, d.ID, d.Headers), want[i])
		}
	}
	const array = "[\n{\"data\":\"a\"},\n{\"data\":\"b\"}\n]\n"
	for file, cause := range map[string]string{
		array: "JSON array", `{"data":"a",}`: "closing bracket", wide[2:]: "UTF-16", `{'data':'a'}`: "double quotes", `{"data":"a"},`: "not a comma",
		`{"data":"a","delay":30}`: "needs a unit", `{"data":"a","at":"2026-12-01 10:00:00"}`: "no time zone",
	} {
		for _, r := range a.batchText("default", []byte(file)) {
			wantText(t, fmt.Sprint(r.Error), cause)
		}
	}
	wantText(t, publish("default", array), "one job on each line")
	a.app("default").empty()

	long := strings.Repeat("a", 50_000)
	publish("packed", `{"compress":"gzip","data":"`+long+`"}`)
	equal(t, "stored compressed", a.queue("packed").Bytes < 5_000, true)
	equal(t, "delivered whole", data(a.app("packed").take(1, 1))[0] == long, true)

	due := time.Now().Add(48 * time.Hour).Truncate(time.Second).Add(250 * time.Millisecond)
	publish("default", `{"data":"a","at":"`+due.In(time.FixedZone("", 7200)).Format("2006-01-02 15:04:05.000000-07:00")+`"}`)
	list, _, _ := command(t, a, "delayed", "list", "default", "-o", "json")
	wantText(t, list, due.UTC().Format(time.RFC3339Nano))
	wantText(t, publish("default", `{"data":"a","delay":"1d","ttl":"24h"}`), "due in 24h0m0s")
	out, _, _ := command(t, a, "publish", "default", "--delay", "1d", "--ttl", "2 weeks", "--header", "X-A: b=c", "x")
	wantText(t, out, `"delayed"`)
}

func TestInputOfPayloads(t *testing.T) {
	slow(t)
	t.Parallel()
	a := startAgent(t, settings{yaml: "queues: [{name: q, fair_share: {key_from: {json: $.tenant.id}}, limits: {max_payload: 64Ki}}]"})
	const payload = `{"score": NaN, "tenant": {"id": "acme"}}`
	a.publish("q", payload)
	a.publish("q", gzipOf(payload), "Content-Encoding", "gzip")
	if _, _, err := a.call(a.http, "POST", "/v1/queues/q/batch", []byte(gzipOf(fmt.Sprintf(`{"data":%q}`, payload))), "Content-Encoding", "gzip"); err != nil {
		t.Fatal(err)
	}
	for _, d := range a.app("q").take(3, 1) {
		equal(t, "key and payload", d.Key+string(d.Payload()), "acme"+payload)
	}
	for body, want := range map[string]string{"not compressed at all": "Content-Encoding", gzipOf(payload)[:30]: "Content-Encoding", gzipOf(strings.Repeat("a", 1<<20)): "65536 bytes"} {
		_, refused := a.tryPublish("q", body, "Content-Encoding", "gzip")
		wantText(t, fmt.Sprint(refused), want)
	}
	a.publish("q", "{}", "X-Fairlead-Key", "acme")
	a.awaitLog("key_from of queue q found no key", "header=X-Fairlead-Key")
}

func TestInputOfPlainNATSPublishers(t *testing.T) {
	slow(t)
	t.Parallel()
	server := startNATS(t)
	a := startAgent(t, settings{nats: server.url, yaml: "queues: [{name: q, compress: {min_bytes: 1}, plans: {gold: {}}}]"})
	a.publish("q", strings.Repeat("a", 999), api.HeaderID, "1", api.HeaderReplace, "true", api.HeaderDelay, "10ms", api.HeaderTTL, "1h",
		api.HeaderPlan, "Gold", api.HeaderWeight, "2", api.HeaderCost, "3", api.HeaderTimeout, "1m")
	a.app("q").take(1, 1)
	publish := server.publisher()
	publish("fl.q.q.d.a", "expired", "Fairlead-Expires", "2020-01-01 10:00:00+00:00")
	publish("fl.q.q.d.a", "expired", "fairlead-ttl", "1ns")
	publish("fl.q.q.d.a", "fresh", "Fairlead-TTL", "1d", "Fairlead-Header-Region", "eu", "Fairlead-Plan", "GOLD")
	d := a.app("q").take(1, 1)[0]
	equal(t, "payload and header", string(d.Payload())+" "+d.Headers["region"], "fresh eu")
	sent := time.Now()
	publish("fl.q.q.d.a", "in an hour", "Fairlead-At", sent.Add(time.Hour).Format(time.RFC3339))
	publish("fl.q.q.d.a", "soon", "fairlead-delay", "500ms")
	d = a.app("q").take(1, 1)[0]
	if waited := time.Since(sent); string(d.Payload()) != "soon" || d.Attempt != 1 || waited < 500*time.Millisecond {
		t.Errorf("attempt %d of %q came after %v", d.Attempt, d.Payload(), waited)
	}
	equal(t, "delayed", a.queue("q").Delayed, 1)
	equal(t, "warnings of headers that work", strings.Count(a.errs.String(), "has no effect"), 0)

	for name, value := range map[string]string{
		"Delay": "-1h", "At": "2999-01-01T00:00:00Z", "Priority": "0", "Key": "b", "Replace": "true", "Compress": "gzip", "Plan": "none",
		"Expires": "2020-01-01", "TTL": "30", "Weight": "1,5", "Cost": "-1", "Timeout": "soon", "Prority": "0",
	} {
		publish("fl.q.q.d.a", name, "Fairlead-"+name, value)
		equal(t, "payload", data(a.app("q").take(1, 1))[0], name)
		a.awaitLog("header=Fairlead-" + name)
	}
}

func TestInputOfCommands(t *testing.T) {
	t.Parallel()
	file := filepath.Join(folder(t), "f.yaml")
	if err := os.WriteFile(file, []byte("nats: {embedded: {}}\nqueues: [{name: q}]\nlisten: {socket: 'tcp://localhost:80'}"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, errs, code := command(t, nil, "validate", "--config", file)
	equal(t, "exit code for a network address", code, 78)
	wantText(t, errs, "listen.socket", "only on Unix sockets")
	out, _, _ := command(t, nil, "schema", "-o", "markdown")
	wantText(t, out, "| `queues[].ttl` |")
	out, _, _ = command(t, startDev(t, "--no-dashboard"), "top", "--once", "--interval", "200ms")
	wantText(t, out, "default")
}
