package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	agentFile = `
agent: {id: %[1]s}
nats: {url: "nats://127.0.0.1:%[2]s", allow_unsynced: true}
listen: {socket: %[3]s/agent.sock, probes_http: "%[4]s", dashboard_http: ""}
coordination: {lead: %[5]t}
queues: [%[6]s]
`
	sharedQueues = `{name: stuck}, {name: paused, fair_share: true}, {name: capped, limits: {in_flight: 2}}`
	scrapeFile   = `
global: {scrape_interval: 3s, evaluation_interval: 3s}
rule_files: [rules.yaml]
scrape_configs: [{job_name: fairlead, static_configs: [{targets: [%s], labels: {namespace: shop}}]}]
`
)

// A fleet is a NATS server, agents, and a Prometheus that scrapes them.
type fleet struct {
	sandbox
	natsPort, prometheus string
	targets              []string
}

// Current and released agents run side by side, and each queue is in the state that its name says.
func TestPrometheus(t *testing.T) {
	f := &fleet{sandbox: newSandbox(t)}
	current := f.binary("FAIRLEAD_BINARY", root, "./cmd/fairlead")
	old := f.binary("FAIRLEAD_RELEASED_BINARY", f.releasedSource(), "./cmd/fairlead")
	server := f.binary("NATS_SERVER_BINARY", root, "github.com/nats-io/nats-server/v2")
	f.natsPort = f.freePort()
	f.start(server, "-js", "-sd", f.dir, "-a", "127.0.0.1", "-p", f.natsPort)
	socket := f.startAgent(current, "leader.new", sharedQueues+", {name: hung, timeout: 1s}, {name: long}")
	f.run(current, "wait", socket, "--timeout", patience.String())
	oldSocket := f.startAgent(old, "leader-old", "{name: old-stuck}")
	f.run(old, "wait", oldSocket, "--timeout", patience.String())
	f.startAgent(old, "follower-old", sharedQueues+", {name: old-leaderless}")
	f.startAgent(current, "follower-new", "{name: leaderless}")

	for _, queue := range []string{"stuck", "stuck", "paused", "capped", "capped", "capped", "hung", "long"} {
		f.run(current, "publish", queue, socket, "--key=acme", "job")
	}
	f.run(old, "publish", "old-stuck", oldSocket, "job")
	f.run(current, "pause", "paused", socket, "--key=acme")
	for _, queue := range []string{"capped", "hung", "long"} {
		f.run(current, "pull", queue, socket, "--lease=1h", "--wait=60s")
	}
	f.startPrometheus()

	for expr, want := range map[string]string{
		`count(fairlead_waiting_messages{queue="paused"} == 1)`: "2", // the old agent counts it too
		`min(fairlead_peers{queue="stuck"}) > bool 0`:           "1", // and sees the peer with a dot in its name
	} {
		f.await(expr, want, func() string { return f.query(expr) })
	}
	for queues, want := range map[string]string{
		"stuck": "2", "paused": "0", "capped": "2", "old-stuck": "1",
		"leaderless": "", "paused leaderless": "1", "stuck old-stuck": "3",
	} {
		expr := f.scalingQuery(queues)
		f.await("KEDA's query for "+queues, want, func() string { return f.query(expr) })
	}
	for alert, want := range map[string]string{
		"FairleadQueueCannotServe": "leaderless old-leaderless",
		"FairleadQueueStuck":       "old-stuck stuck",
		"FairleadAppsHang":         "hung",
	} {
		f.await(alert, want, func() string { return f.query(fmt.Sprintf("count by (queue) (ALERTS{alertname=%q})", alert)) })
	}
	f.checkRuleHealth()
}

// startAgent returns the flag that selects the agent's socket. Only agents named leader may lead.
func (f *fleet) startAgent(binary, name, queues string) string {
	address := "127.0.0.1:" + f.freePort()
	f.targets = append(f.targets, fmt.Sprintf("%q", address))
	f.check(os.Mkdir(f.path(name), 0o700))
	text := fmt.Sprintf(agentFile, name, f.natsPort, f.path(name), address, strings.HasPrefix(name, "leader"), queues)
	f.start(binary, "run", "--config", f.write(name+".yaml", text))
	return "--socket=" + f.path(name+"/agent.sock")
}

// startPrometheus loads the rules without their waiting times, which the tests in ../monitoring cover.
func (f *fleet) startPrometheus() {
	rules, err := os.ReadFile(root + "/deploy/prometheus/fairlead.rules.yaml")
	f.check(err)
	f.write("rules.yaml", regexp.MustCompile(`(?m)^ +for: .*$`).ReplaceAllString(string(rules), ""))
	f.prometheus = "127.0.0.1:" + f.freePort()
	f.start("prometheus", "--web.listen-address", f.prometheus, "--storage.tsdb.path", f.path("tsdb"),
		"--config.file", f.write("prometheus.yml", fmt.Sprintf(scrapeFile, strings.Join(f.targets, ", "))))
}

// scalingQuery returns the query that the chart gives KEDA.
func (f *fleet) scalingQuery(queues string) string {
	set := "autoscaling.enabled=true,autoscaling.prometheus=http://" + f.prometheus
	for i, name := range strings.Fields(queues) {
		set += fmt.Sprintf(",config.queues[%d].name=%s", i, name)
	}
	text := f.helm("template", "orders", chart, "-n", "shop", "-s", "templates/autoscaling.yaml", "--set", set)
	_, text, _ = strings.Cut(text, "query: >-")
	text, _, _ = strings.Cut(text, "ignoreNullValues:")
	return text
}

func (f *fleet) get(path string, data any) error {
	client := http.Client{Timeout: patience}
	response, err := client.Get("http://" + f.prometheus + "/api/v1/" + path)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", path, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(&struct{ Data any }{data})
}

// query returns the queue of each result, or its value if it has no queue.
func (f *fleet) query(expr string) string {
	var data struct {
		Result []struct {
			Metric struct{ Queue string }
			Value  [2]any
		}
	}
	if err := f.get("query?query="+url.QueryEscape(expr), &data); err != nil {
		return err.Error()
	}
	var found []string
	for _, r := range data.Result {
		found = append(found, cmp.Or(r.Metric.Queue, fmt.Sprint(r.Value[1])))
	}
	slices.Sort(found)
	return strings.Join(found, " ")
}

func (f *fleet) checkRuleHealth() {
	f.await("rules that fail", "", func() (failing string) {
		var data struct {
			Groups []struct {
				Rules []struct{ Name, Health, LastError string }
			}
		}
		f.check(f.get("rules", &data))
		for _, group := range data.Groups {
			for _, rule := range group.Rules {
				if rule.Health != "ok" {
					failing += fmt.Sprintln(rule)
				}
			}
		}
		return failing
	})
}
