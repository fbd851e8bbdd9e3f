package manual

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/apitest"
)

// A caller sends requests to a real agent and holds each answer against the description of the API.
type caller struct {
	t    *testing.T
	doc  *apitest.Document
	http map[string]*http.Client // by socket
	good map[string]bool         // operations that were answered with success
	seen map[string]bool         // statuses and error codes
}

func newCaller(t *testing.T, a *harness.Agent) *caller {
	t.Helper()
	doc, err := openAPI()
	if err != nil {
		t.Fatal(err)
	}
	c := &caller{t: t, doc: doc, http: map[string]*http.Client{"app": a.Client()}, good: map[string]bool{}, seen: map[string]bool{}}
	admin := &http.Transport{DialContext: harness.DialSocket(filepath.Join(a.Dir, "admin.sock"))}
	t.Cleanup(admin.CloseIdleConnections)
	c.http["admin"] = &http.Client{Transport: admin}
	return c
}

// call sends one request to the first of the operation's sockets and returns the body.
func (c *caller) call(want int, method, path, body string, headers ...string) string {
	c.t.Helper()
	op, ok := c.doc.Find(method, path)
	socket := "app"
	if ok {
		socket = op.Sockets[len(op.Sockets)-1]
	}
	request, err := http.NewRequestWithContext(c.t.Context(), method, "http://agent"+path, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	answer, err := c.http[socket].Do(request)
	if err != nil {
		c.t.Fatalf("%s %s: %v", method, path, err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		c.t.Fatalf("%s %s: %v", method, path, err)
	}
	c.checkResponse(op, method, path, answer, text, want)
	return string(text)
}

func (c *caller) checkResponse(op apitest.Operation, method, path string, answer *http.Response, text []byte, want int) {
	c.t.Helper()
	if answer.StatusCode != want {
		c.t.Errorf("%s %s: status %d, want %d: %s", method, path, answer.StatusCode, want, text)
	}
	if err := c.doc.Check(method, path, answer.StatusCode, answer.Header.Get("Content-Type"), text); err != nil && op.ID != "" {
		c.t.Error(err)
	}
	if state := answer.Header.Get("Fairlead-State"); state != "active" && state != "draining" {
		c.t.Errorf("%s %s: Fairlead-State is %q", method, path, state)
	}
	c.seen[fmt.Sprint(answer.StatusCode)] = true
	if answer.StatusCode < 300 {
		c.good[op.ID] = true
		return
	}
	var e struct {
		Error struct{ Code, Message string }
	}
	if err := json.Unmarshal(text, &e); err != nil || e.Error.Code == "" || e.Error.Message == "" {
		c.t.Errorf("%s %s: %d with %s", method, path, answer.StatusCode, text)
	}
	c.seen[e.Error.Code] = true
}

const openAPIQueues = `
agent: {id: described, drain_timeout: 1s}
queues:
  - {name: orders, priority_levels: [high, medium, low], fair_share: true, retry: {max_attempts: 2, backoff: [0s]}}
  - {name: small, limits: {max_messages: 1, max_payload: 10}}
  - {name: ledger, single_active_consumer: true}
  - {name: planned, fair_share: true, limits: {max_delayed_per_key: 1}, plans: {free: {in_flight: 1, rate: 5/m, cost_rate: 100/h}}}
  - {name: stepped, fair_share: true, steps: {max_bytes: 16, give_way: 1s}, limits: {cost_rate: 100/s, cost_burst: 10}}
  - {name: kept, history: {max_payload: 1KiB}}
capsules:
  - {name: primary, queues: [orders, small, ledger], concurrency: 100}
`

// What a real agent answers is in the description of the API, every call with success, and with the errors that one can
// bring about.
func TestOpenAPIDescribesARealAgent(t *testing.T) {
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{YAML: openAPIQueues, Dashboard: "127.0.0.1:0"})
	c := newCaller(t, a)
	c.publishing()
	c.taking(a)
	c.session(a)
	c.reading()
	c.findingJobs(a)
	c.rerunning(a)
	c.scheduling()
	c.controlling()
	c.tenants()
	c.steps(a)
	c.topics(a)
	c.call(200, "POST", "/v1/queues/orders/jobs/purge", "")
	c.call(202, "POST", "/v1/drain?wait=0s", "")
	c.call(200, "POST", "/v1/drain", "")
	for _, op := range c.doc.Operations {
		if !c.good[op.ID] {
			t.Errorf("%s %s was never answered with success", op.Method, op.Path)
		}
	}
	for _, code := range []string{
		"bad_request", "priority_out_of_range", "invalid_key", "invalid_weight", "invalid_header", "unknown_queue", "unknown_capsule", "unknown",
		"unknown_handle", "not_found", "method_not_allowed", "unknown_session", "needs_fair_share", "payload_too_large", "queue_full", "already_settled", "expired",
		"needs_steps",
	} {
		if !c.seen[code] {
			t.Errorf("error code %s was never answered", code)
		}
	}
}

func (c *caller) findingJobs(a *harness.Agent) {
	seq := a.Publish("orders", "x", "Fairlead-Id", "found").Seq
	c.call(200, "GET", fmt.Sprintf("/v1/queues/orders/jobs/%d?wait=1ms", seq), "")
	c.call(200, "GET", "/v1/queues/orders/jobs", "")
	c.call(200, "GET", "/v1/queues/orders/jobs?id=found&payload=true", "")
	c.call(200, "POST", "/v1/queues/orders/jobs/wait", fmt.Sprintf(`{"ref":1,"seq":%d,"wait":"1ms"}`, seq))
	c.call(200, "POST", "/v1/queues/orders/jobs/cancel", `{"id":"found"}`)
	c.call(200, "GET", "/v1/queues/orders/jobs?id=found", "")
	c.call(404, "GET", fmt.Sprintf("/v1/queues/orders/jobs/%d", seq), "")
	c.call(400, "GET", "/v1/queues/orders/jobs?after=x", "")
}

func (c *caller) rerunning(a *harness.Agent) {
	const q = "/v1/queues/kept"
	seq := a.Publish("kept", "input").Seq
	c.call(409, "POST", q+"/rerun", fmt.Sprintf(`{"seq":%d}`, seq))
	a.App("kept").Take(1, 1)
	c.call(200, "GET", fmt.Sprintf(q+"/jobs/%d?payload=true", seq), "")
	c.call(200, "GET", q+"/jobs?since=1h", "")
	c.call(201, "POST", q+"/rerun", fmt.Sprintf(`{"seq":%d}`, seq))
	c.call(400, "POST", q+"/rerun", "{}")
	c.call(200, "POST", q+"/jobs/search?slowest=3", `{"contains":"input"}`)
	c.call(200, "POST", q+"/rerun/plan?since=1h", `{"contains":"input","resume":"t"}`)
	c.call(200, "POST", q+"/rerun/batch", fmt.Sprintf(`{"seqs":[%d,1],"token":"t"}`, seq))
	c.call(201, "POST", q+"/rerun", fmt.Sprintf(`{"seq":%d,"token":"t","resume":true}`, seq))
}

func (c *caller) publishing() {
	orders := "/v1/queues/orders/messages"
	c.call(201, "POST", orders, "one", "Fairlead-Priority", "high", "Fairlead-Key", "acme", "Fairlead-Id", "1", "Fairlead-Header-Region", "eu", "traceparent", "00-a", "Content-Type", "text/plain")
	c.call(201, "POST", orders, "one", "Fairlead-Priority", "high", "Fairlead-Key", "acme", "Fairlead-Id", "1")
	c.call(201, "POST", orders, "\xff", "Fairlead-Weight", "2.5")
	c.call(201, "POST", orders, "later", "Fairlead-Delay", "1h", "Fairlead-TTL", "2h", "Fairlead-Key", "acme", "Fairlead-Id", "2")
	c.call(200, "POST", "/v1/queues/orders/check?size=3&ahead=1&ahead_bytes=3", "", "Fairlead-Key", "acme")
	c.call(400, "POST", orders, "x", "Fairlead-Priority", "9")
	c.call(400, "POST", orders, "x", "Fairlead-Key", "%zz")
	c.call(400, "POST", orders, "x", "Fairlead-Weight", "-1")
	c.call(400, "POST", orders, "x", "Fairlead-Colour", "red")
	c.call(400, "POST", orders, "x", "Fairlead-Delay", "soon")
	c.call(404, "POST", "/v1/queues/nowhere/messages", "x")
	c.call(201, "POST", "/v1/queues/small/messages", "x")
	c.call(429, "POST", "/v1/queues/small/messages", "x")
	c.call(413, "POST", "/v1/queues/small/messages", "more than ten")
	c.call(200, "POST", "/v1/queues/orders/batch", `{"data":{"a":1},"key":"globex","priority":"low","weight":2,"headers":{"a":"b"}}`+"\n"+
		`{"data":"x","priority":9}`+"\n"+`{"data_base64":"AAH/","delay":"1h"}`+"\n")
	c.call(201, "POST", "/v1/events/orders.created", "an event", "Fairlead-Key", "acme", "Fairlead-Id", "17")
	c.call(400, "POST", "/v1/events/orders.*", "")
	c.call(400, "POST", "/v1/queues/orders/batch?x=1", "")
	c.call(404, "POST", "/v1/queues/nowhere/batch", "")
	c.call(404, "POST", "/v1/nothing", "")
	c.call(405, "GET", orders, "")
}

// tokens finds the deliveries in the answer of a pull.
func (c *caller) tokens(body string) (all []string) {
	for line := range strings.Lines(body) {
		var d struct{ Token string }
		if err := json.Unmarshal([]byte(line), &d); err != nil || d.Token == "" {
			c.t.Fatalf("%v: %s", err, line)
		}
		all = append(all, d.Token)
	}
	return all
}

func (c *caller) taking(a *harness.Agent) {
	pull := "/v1/capsules/primary/pull"
	var tokens []string
	for len(tokens) < 4 && !c.t.Failed() { // a pull ends with what is there
		tokens = append(tokens, c.tokens(c.call(200, "POST", pull+"?max=100&wait=20s", ""))...)
	}
	if len(tokens) != 4 {
		c.t.Fatalf("%d deliveries, want 4", len(tokens))
	}
	c.call(204, "POST", pull, "")
	c.call(200, "POST", "/v1/settle", fmt.Sprintf(`[{"token":%q,"result":"extend","lease":"30s"},{"token":"nobody's","result":"ack"}]`, tokens[0]))
	c.call(204, "POST", "/v1/messages/"+tokens[0]+"/extend", "")
	c.call(409, "GET", "/v1/messages/"+tokens[0]+"/steps", "")
	c.call(204, "POST", "/v1/messages/"+tokens[0]+"/ack", "")
	c.call(409, "POST", "/v1/messages/"+tokens[0]+"/ack", "")
	c.call(204, "POST", "/v1/messages/"+tokens[1]+"/reject?reason=because", "")
	c.call(204, "POST", "/v1/messages/"+tokens[2]+"/nack?delay=1h&reason=later", "")
	c.call(404, "POST", "/v1/messages/nobody's/nack", "")
	c.call(200, "POST", pull, fmt.Sprintf(`[{"token":%q,"result":"ack"},{"token":"nobody's","result":"ack"}]`, tokens[3]))
	c.call(400, "POST", "/v1/settle", `[{"token":"a"}]`)
	c.call(400, "POST", pull+"?max=0", "")
	c.call(404, "POST", "/v1/capsules/nobody/pull", "")
	c.call(409, "POST", pull+"?session=none", "")
	c.call(413, "POST", "/v1/settle", "["+strings.Repeat(" ", 5<<20))
	c.call(201, "POST", "/v1/queues/orders/messages", "bad too")
	c.call(204, "POST", "/v1/messages/"+c.tokens(c.call(200, "POST", pull+"?wait=5s", ""))[0]+"/snooze?delay=0s&scope=key&cost=7", "")
	c.call(400, "POST", "/v1/messages/nobody's/snooze", "")
	c.call(204, "POST", "/v1/messages/"+c.tokens(c.call(200, "POST", pull+"?wait=5s", ""))[0]+"/reject", "")

	next := "/v1/capsules/primary/next"
	c.call(204, "POST", next, "")
	c.call(404, "POST", "/v1/capsules/nobody/next", "")
	c.call(201, "POST", "/v1/queues/orders/messages", "soon over", "Fairlead-Key", "caf%C3%A9")
	c.call(200, "POST", next+"?wait=5s", "")
	c.call(201, "POST", "/v1/queues/orders/messages", "soon over", "Fairlead-Key", "acme")
	token := c.tokens(c.call(200, "POST", pull+"?wait=5s&lease=10ms", ""))[0]
	harness.Eventually(c.t, "the lease ends: one delivery is left, that of next", harness.Timeout, func() bool { return a.Capsule("primary").InFlight == 1 })
	c.call(409, "POST", "/v1/messages/"+token+"/ack", "")
}

// session opens one, and reads until a delivery of it has expired.
func (c *caller) session(a *harness.Agent) {
	answer, err := a.HTTP.Get("http://agent/v1/session")
	if err != nil {
		c.t.Fatal(err)
	}
	defer answer.Body.Close()
	var read bytes.Buffer
	decoder := json.NewDecoder(io.TeeReader(answer.Body, &read))
	next := func() (e struct{ Session, Event string }) {
		if err := decoder.Decode(&e); err != nil {
			c.t.Fatal(err)
		}
		return e
	}
	id := next().Session
	c.call(200, "POST", "/v1/capsules/primary/pull?wait=5s&lease=10ms&session="+id, "")
	for next().Event != "revoked" {
	}
	for _, report := range []string{"/stop", "/blocked"} {
		c.call(204, "POST", "/v1/session/"+id+report, "")
		c.call(409, "POST", "/v1/session/none"+report, "")
	}
	if err := c.doc.Check("GET", "/v1/session", 200, answer.Header.Get("Content-Type"), read.Bytes()); err != nil {
		c.t.Error(err)
	}
	c.good["session"] = true
}

func (c *caller) reading() {
	c.call(201, "POST", "/v1/queues/orders/messages", "to look at", "Fairlead-Key", "acme", "Fairlead-Header-A", "b")
	c.call(200, "GET", "/v1/status", "")
	c.call(200, "GET", "/v1/overview", "")
	c.call(200, "GET", "/v1/workers", "")
	c.call(200, "GET", "/v1/queues", "")
	c.call(200, "GET", "/v1/queues/orders?keys=10", "")
	c.call(200, "GET", "/v1/queues/orders/peek?max=5&priority=medium&key=acme", "")
	c.call(400, "GET", "/v1/queues/orders/peek?priority=9", "")
	c.call(400, "GET", "/v1/queues/orders/peek?key="+strings.Repeat("k", 200), "")
	c.call(400, "GET", "/v1/status?x=1", "")
	c.call(404, "GET", "/v1/queues/nowhere", "")
}

func (c *caller) controlling() {
	q := "/v1/queues/orders"
	c.call(200, "POST", q+"/pause", "")
	c.call(200, "POST", q+"/keys/globex/pause", "")
	c.call(200, "POST", q+"/kinds/Billing::Invoice/pause?reason=deploy", "")
	c.call(409, "POST", "/v1/queues/small/keys/acme/pause", "")
	c.call(400, "POST", q+"/keys/"+strings.Repeat("k", 200)+"/pause", "")
	c.call(200, "PUT", q+"/keys/acme/weight", `{"weight":3}`)
	c.call(400, "PUT", q+"/keys/acme/weight", `{"weight":-3}`)
	c.call(200, "GET", q+"/keys/acme/weight", "")
	c.call(200, "GET", q+"?keys=10", "") // with all that is set
	c.call(200, "POST", q+"/kinds/Billing::Invoice/resume", "")
	c.call(200, "GET", "/v1/queues", "")
	c.call(200, "GET", "/v1/status", "")
	c.call(200, "DELETE", q+"/keys/acme/weight", "")
	c.call(200, "POST", q+"/keys/globex/resume", "")
	c.call(200, "POST", q+"/resume", "")
	c.call(200, "POST", "/v1/queues/ledger/purge", "")

	var delayed struct {
		Delayed []struct{ Handle string }
	}
	if err := json.Unmarshal([]byte(c.call(200, "GET", q+"/delayed?max=10", "")), &delayed); err != nil || len(delayed.Delayed) != 2 {
		c.t.Fatalf("delayed messages: %v, %+v", err, delayed)
	}
	c.call(204, "DELETE", q+"/delayed/"+delayed.Delayed[0].Handle, "")
	c.call(404, "DELETE", q+"/delayed/"+delayed.Delayed[0].Handle, "")

	var dead struct {
		Dead []struct{ Seq uint64 }
	}
	if err := json.Unmarshal([]byte(c.call(200, "GET", q+"/dead?max=10", "")), &dead); err != nil || len(dead.Dead) < 2 {
		c.t.Fatalf("dead letters: %v, %+v", err, dead)
	}
	seq := dead.Dead[0].Seq
	c.call(200, "GET", fmt.Sprintf("%s/dead/%d", q, seq), "")
	c.call(200, "GET", q+"/dead/summary?since=1h", "")
	c.call(200, "POST", q+"/dead/search", `{"contains":"x"}`)
	c.call(200, "POST", q+"/dead/summary", `{"contains":"x"}`)
	c.call(400, "GET", q+"/dead/summary?reason=timeout", "")
	c.call(200, "POST", q+"/dead/retry", `{"all":true,"since":"2h","until":"1h","error":"timeout"}`)
	c.call(200, "POST", q+"/dead/purge?until=1h&error=timeout&max=10", "")
	c.call(404, "GET", q+"/dead/1", "")
	c.call(400, "POST", q+"/dead/retry", `{}`)
	c.call(404, "POST", q+"/dead/retry", `{"seqs":[1]}`)
	c.call(200, "POST", q+"/dead/retry", fmt.Sprintf(`{"seqs":[%d,1],"priority":"low"}`, seq))
	c.call(200, "POST", q+"/dead/retry", `{"all":true,"key":"nobody","reason":"evicted"}`)
	c.call(204, "DELETE", fmt.Sprintf("%s/dead/%d", q, dead.Dead[1].Seq), "")
	c.call(404, "DELETE", q+"/dead/1", "")
	c.call(200, "POST", q+"/dead/purge", "")
	c.call(200, "POST", q+"/keys/acme/purge?max=1", "")
	c.call(200, "POST", q+"/wake", `{"all":true}`)
	c.call(200, "POST", q+"/purge?kind=mail", "")
	c.call(200, "POST", q+"/cancel", `{"kind":"mail"}`)
	c.call(200, "POST", q+"/cancel", `{"key":"acme"}`)
	c.call(200, "POST", "/v1/dashboard", "")
	c.call(200, "POST", q+"/purge", "")
}

func (c *caller) tenants() {
	q := "/v1/queues/planned"
	acme := q + "/keys/acme"
	c.call(200, "GET", acme, "")
	c.call(200, "GET", acme+"/plan", "")
	c.call(400, "PUT", acme+"/plan", `{"plan":"gold"}`)
	c.call(200, "PUT", acme+"/plan", `{"plan":"free"}`)
	c.call(201, "POST", q+"/messages", "later", "Fairlead-Key", "acme", "Fairlead-Delay", "1h")
	c.call(429, "POST", q+"/messages", "later", "Fairlead-Key", "acme", "Fairlead-Delay", "1h")
	c.call(201, "POST", q+"/messages", "costly", "Fairlead-Key", "acme", "Fairlead-Cost", "150")
	token := c.tokens(c.call(200, "POST", "/v1/capsules/queues:planned/pull?wait=20s", ""))[0]
	c.call(204, "POST", "/v1/messages/"+token+"/snooze?delay=1h&scope=queue", "")
	c.call(200, "GET", acme, "") // with budgets, holds and usage
	c.call(200, "GET", q+"?keys=10", "")
	c.call(200, "POST", q+"/resume", "")
	c.call(200, "DELETE", acme+"/plan", "")
	c.call(200, "PUT", "/v1/keys/acme/plan", `{"plan":"free"}`)
	c.call(400, "PUT", "/v1/keys/acme/plan", `{"plan":"gold"}`)
	c.call(200, "DELETE", "/v1/keys/acme/plan", "")
	c.call(200, "POST", acme+"/erase", "")
	c.call(400, "POST", q+"/keys/"+strings.Repeat("k", 200)+"/erase", "")
}

func (c *caller) steps(a *harness.Agent) {
	q := "/v1/queues/stepped"
	running := a.Publish("stepped", "x", "Fairlead-Key", "acme").Seq
	job := "/v1/messages/" + c.tokens(c.call(200, "POST", "/v1/capsules/queues:stepped/pull?wait=20s", ""))[0]
	c.call(201, "PUT", job+"/steps/plan", `{"pages":3}`)
	c.call(200, "PUT", job+"/steps/plan", `null`)
	c.call(400, "PUT", job+"/steps/read", `text`)
	c.call(413, "PUT", job+"/steps/read", `"more than max_bytes"`)
	c.call(200, "POST", job+"/steps/paid/charge?cost=5", "")
	c.call(201, "PUT", job+"/steps/paid?cost=3", "1")
	c.call(201, "POST", fmt.Sprint(q, "/signals/go?seq=", running), "1")
	c.call(200, "POST", job+"/signals/go/wait?timeout=1h", "")
	c.call(200, "GET", job+"/steps", "")
	c.call(200, "POST", job+"/give-way", "")
	c.call(404, "POST", "/v1/messages/nobody's/give-way", "")
	c.call(200, "GET", fmt.Sprintf("%s/jobs/%d?payload=true", q, running), "")
	c.call(200, "GET", fmt.Sprintf("%s/jobs/%d", q, a.Publish("stepped", "x").Seq), "") // with a place
	c.call(200, "GET", q, "")
	c.call(204, "POST", job+"/reject", "")
	c.call(409, "PUT", job+"/steps/late", "1")
	c.call(200, "POST", q+"/dead/retry", `{"all":true,"restart":true}`)
	c.call(200, "POST", q+"/keys/acme/erase", "")
}

func (c *caller) scheduling() {
	path := "/v1/queues/orders/schedules"
	c.call(200, "PUT", path+"/weekly", "x", "Fairlead-Cron", "0 8 * * 1", "Fairlead-Timezone", "Europe/Berlin", "Fairlead-Key", "acme", "Fairlead-Dedup", "unfinished")
	c.call(400, "PUT", path+"/weekly", "x")
	c.call(200, "GET", path+"/weekly?key=acme", "")
	c.call(201, "POST", path+"/weekly/run?key=acme", "")
	c.call(404, "POST", path+"/weekly/run", "")
	c.call(200, "POST", path+"/weekly/pause?key=acme&reason=wrong", "")
	c.call(404, "POST", path+"/weekly/pause", "")
	c.call(200, "GET", path+"/weekly?key=acme", "")
	c.call(200, "POST", path+"/weekly/resume?key=acme", "")
	c.call(200, "GET", path+"?max=1", "")
	c.call(400, "GET", path+"?after=x", "")
	c.call(204, "DELETE", path+"/weekly?key=acme", "")
	c.call(404, "DELETE", path+"/weekly?key=acme", "")
	c.call(404, "GET", path+"/weekly", "")
}

// topics holds a subscription and a broadcast against the description of the API.
func (c *caller) topics(a *harness.Agent) {
	answer, err := a.HTTP.Get("http://agent/v1/topics/news")
	if err != nil {
		c.t.Fatal(err)
	}
	defer answer.Body.Close()
	var read bytes.Buffer
	s := harness.Subscriber{T: c.t, Lines: json.NewDecoder(io.TeeReader(answer.Body, &read))}
	s.Next()
	c.call(204, "POST", "/v1/topics/news", "x", "Content-Type", "text/plain")
	c.call(400, "POST", "/v1/topics/%ff", "x")
	s.Next()
	if err := c.doc.Check("GET", "/v1/topics/news", 200, answer.Header.Get("Content-Type"), read.Bytes()); err != nil {
		c.t.Error(err)
	}
	c.good["subscribe"] = true
}
