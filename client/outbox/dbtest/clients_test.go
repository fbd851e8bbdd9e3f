package dbtest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// options holds the options of a publish, by their names in Python.
type options = map[string]any

// clientJob is a job for the programs testdata/rows.*.
type clientJob struct {
	Queue   string  `json:"queue,omitempty"`
	Data    []byte  `json:"data"`
	Options options `json:"options"`
}

// clientOutcome says what became of a clientJob. An error is a code, or "client" if the client refused the arguments.
type clientOutcome struct {
	Row                   []any
	RowError, DirectError string
}

// rowWriter is a client in another language, with an agent that has the queues "direct" and "rows".
type rowWriter struct {
	*database
	agent   *agent
	command []string
}

func withEachClient(t *testing.T, test func(*testing.T, *rowWriter)) {
	t.Parallel()
	for _, command := range [][]string{{"python3", "testdata/rows.py"}, {"node", "testdata/rows.mjs"}, {"ruby", "testdata/rows.rb"}} {
		t.Run(command[0], func(t *testing.T) {
			t.Parallel()
			if _, err := exec.LookPath(command[0]); err != nil {
				skipUnlessCI(t, err.Error())
			}
			const settings = "fair_share: true, priority_levels: [high, low], plans: {premium: {in_flight: 9}}"
			test(t, &rowWriter{newDatabase(t, outbox.Postgres), startAgent(t, "name: direct, "+settings, "name: rows, "+settings), command})
		})
	}
}

// clientCommand returns a command that finds the clients of the checkout, and the agent.
func clientCommand(t *testing.T, a *agent, name string, args ...string) *exec.Cmd {
	clients, err := filepath.Abs(repository + "/clients")
	check(t, err)
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Env = append(os.Environ(), "FAIRLEAD_SOCKET=unix://"+a.Socket(),
		"PYTHONPATH="+clients+"/python", "PYTHONDONTWRITEBYTECODE=1", "RUBYLIB="+clients+"/ruby/lib")
	return cmd
}

// try publishes each job directly, and makes its row.
func (w *rowWriter) try(t *testing.T, jobs ...clientJob) (outcomes []clientOutcome) {
	t.Helper()
	for i := range jobs {
		jobs[i].Data = append([]byte{}, jobs[i].Data...) // nil would become null
	}
	input, err := json.Marshal(jobs)
	check(t, err)
	cmd := clientCommand(t, w.agent, w.command[0], w.command[1])
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), t.Output()
	output, err := cmd.Output()
	check(t, err)
	check(t, json.Unmarshal(output, &outcomes))
	if len(outcomes) != len(jobs) {
		t.Fatalf("%d outcomes for %d jobs", len(outcomes), len(jobs))
	}
	return outcomes
}

func (w *rowWriter) insert(t *testing.T, outcome clientOutcome) {
	t.Helper()
	if outcome.RowError != "" {
		t.Fatalf("the row was refused: %s", outcome.RowError)
	}
	w.exec("insert into outbox (queue, tenant, payload, options) values ($1, $2, $3, $4)", outcome.Row...)
}

// deliveries runs the jobs of a queue, and returns what the handler got, by their ids.
func deliveries(t *testing.T, a *agent, queue string, count int) map[string][]any {
	t.Helper()
	got := map[string][]any{}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	check(t, a.Work(ctx, queue, 1, func(_ context.Context, m *client.Message) error {
		got[m.ID] = []any{string(m.Data), m.Key, m.Priority, m.Kind, m.ContentType, m.Cost, m.Lock, m.LockLimit, m.Headers, m.TimeoutAt.IsZero()}
		return nil
	}, client.Limit(count)))
	expect.Equal(t, "jobs in "+queue, len(got), count)
	return got
}

func TestAHandlerGetsTheSameJobFromAClientsRow(t *testing.T) {
	withEachClient(t, func(t *testing.T, w *rowWriter) {
		jobs := []clientJob{
			{Options: options{"id": "empty"}},
			{Data: []byte("\x00\xff\xfe"), Options: options{"id": "binary"}},
			{Data: []byte(`{"b":1e16,  "a":"\u0000\ud83d","b":NaN}`), Options: options{"id": "changed by jsonb", "content_type": api.TypeJSON}},
			{Data: []byte("x"), Options: options{
				"id": " spaces ", "key": " a ", "lock": " l\n", "kind": " k ", "content_type": " a/b ", "headers": options{"a": " 1 ", "b": ""},
			}},
			{Data: []byte(strings.Repeat("é", 100)), Options: options{
				"id": 17, "key": `a/b 'c' "é" \ 😀`, "priority": "low", "kind": "email", "content_type": "text/plain", "cost": 0, "lock": "doc 17",
				"lock_limit": 2, "plan": "premium", "weight": 2.5, "dedup": "unfinished", "ttl": "1h", "timeout": "1m", "compress": true, "delay": 0,
				"headers": options{"Region": "€", "traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"},
			}},
		}
		for _, outcome := range w.try(t, jobs...) {
			if outcome.DirectError != "" {
				t.Fatalf("a direct publish was refused: %s", outcome.DirectError)
			}
			w.insert(t, outcome)
		}
		w.relayOnce(w.agent.Client)
		expect.Equal(t, "the jobs from rows", deliveries(t, w.agent, "rows", len(jobs)), deliveries(t, w.agent, "direct", len(jobs)))
	})
}

func TestAClientsRowMakesOneJobIfItIsRepeated(t *testing.T) {
	withEachClient(t, func(t *testing.T, w *rowWriter) {
		later := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
		for _, outcome := range w.try(t,
			clientJob{Options: options{"key": "plain"}},
			clientJob{Options: options{"key": "delay", "delay": "1h"}},
			clientJob{Options: options{"key": "at", "at": later}},
			clientJob{Options: options{"key": "at and id", "at": later, "id": "x"}},
			clientJob{Options: options{"key": "no replace", "at": later, "id": "x", "replace": "false"}},
			clientJob{Options: options{"key": "none", "at": later, "id": "x", "dedup": "none"}},
		) {
			w.insert(t, outcome)
		}
		w.exec("create table copies as table outbox")
		w.relayOnce(w.agent.Client)
		// The relay dies before its delete, and the start time passes before the next one runs.
		w.exec("insert into outbox select id, due, queue, tenant, payload, replace(options::text, $1, '2020-01-01T00:00:00')::jsonb from copies", later[:19])
		w.relayOnce(w.agent.Client)
		got := map[string]int{}
		for _, job := range w.agent.jobs("rows") {
			got[job.Key]++
		}
		expect.Equal(t, "jobs by tenant", got, map[string]int{"plain": 1, "delay": 1, "at": 1, "at and id": 1, "no replace": 1, "none": 1})
	})
}

// limitsOfTheAgent returns pairs of options. Those on the left are valid, and those on the right are just not valid.
func limitsOfTheAgent() [][2]options {
	x := func(n int) string { return strings.Repeat("x", n) }
	in := func(days int) string { return time.Now().UTC().AddDate(0, 0, days).Format(time.RFC3339) }
	header := func(name, value string) options { return options{"headers": options{name: value}} }
	traced := manyHeaders(64)
	traced["tracestate"] = "a=1"
	return [][2]options{
		{{"key": x(128)}, {"key": x(129)}},
		{{"key": x(122) + "é"}, {"key": x(123) + "é"}},
		{{"id": x(254) + "é"}, {"id": x(255) + "é"}},
		{{"id": "a b"}, {"id": "a\nb"}},
		{{"kind": "a\u00a0b"}, {"kind": "a\u0085b"}},
		{{"kind": " " + x(128)}, {"kind": x(129)}},
		{{"lock": x(256)}, {"lock": x(257)}},
		{{"content_type": x(1024)}, {"content_type": x(1025)}},
		{{"lock": "l", "lock_limit": 1_000_000}, {"lock": "l", "lock_limit": 1_000_001}},
		{{"lock": "l", "lock_limit": 1}, {"lock": "l", "lock_limit": 0}},
		{{"lock": "l"}, {"lock_limit": 1}},
		{{"cost": 1_000_000_000}, {"cost": 1_000_000_001}},
		{{"cost": 0}, {"cost": -1}},
		{{"cost": "2.0"}, {"cost": 2.5}},
		{{"priority": 0}, {"priority": -1}},
		{{"priority": "HIGH"}, {"priority": 100}},
		{{"priority": 1}, {"priority": 0.5}},
		{{"weight": 1000}, {"weight": 1001}},
		{{"weight": 0.001}, {"weight": 0}},
		{{"weight": "2"}, {"weight": "heavy"}},
		{{"compress": "GZIP"}, {"compress": "zstd"}},
		{{"dedup": "None"}, {"dedup": "always"}},
		{{"dedup": "unfinished", "id": "u"}, {"dedup": "unfinished", "id": " "}},
		{{"replace": "false"}, {"replace": true}},
		{{"replace": "5m", "id": "r"}, {"replace": "soon", "id": "r"}},
		{{"delay": -5}, {"delay": "1h", "at": in(1)}},
		{{"delay": "3654d"}, {"delay": "3654d1s"}},
		{{"delay": "1 hour 30 minutes"}, {"delay": "soon"}},
		{{"at": in(3653)}, {"at": in(3655)}},
		{{"at": "2020-01-01T00:00:00+02:00"}, {"at": "tomorrow"}},
		{{"ttl": "3654d"}, {"ttl": "3654d1s"}},
		{{"ttl": "1h"}, {"ttl": 0}},
		{{"ttl": "61m", "delay": "1h"}, {"ttl": "1h", "delay": "1h"}},
		{{"ttl": "2d", "at": in(1)}, {"ttl": "1d", "at": in(2)}},
		{{"timeout": "365d"}, {"timeout": "365d1s"}},
		{{"timeout": 1}, {"timeout": -1}},
		{{"headers": traced}, {"headers": manyHeaders(65)}},
		{header("a", x(8191)), header("a", x(8192))},
		{header("tracestate", x(1024)), header("tracestate", x(1025))},
		{header("a", "1 2"), header("a", "1\x002")},
		{header("a-b", ""), header("a b", "")},
		{header("natsy", "1"), header("Nats-Msg-Id", "1")},
		{header("fairlead", "1"), header("fairlead-key", "1")},
		{header("content", "1"), header("Content-Type", "text/plain")},
		{header("encoding", "1"), header("Content-Encoding", "gzip")},
		{{}, {"typo": 1}},
	}
}

func TestAClientRefusesTheRowsThatTheAgentRefuses(t *testing.T) {
	withEachClient(t, func(t *testing.T, w *rowWriter) {
		var jobs []clientJob
		for _, pair := range limitsOfTheAgent() {
			jobs = append(jobs, clientJob{Options: pair[0]}, clientJob{Options: pair[1]})
		}
		for i, outcome := range w.try(t, jobs...) {
			invalid := i%2 == 1
			sameCode := outcome.RowError == outcome.DirectError || outcome.DirectError == "client"
			if (outcome.RowError != "") != invalid || (outcome.DirectError != "") != invalid || !sameCode {
				t.Errorf("%.200s: the row gets %q, and a publish gets %q", fmt.Sprint(jobs[i].Options), outcome.RowError, outcome.DirectError)
			} else if !invalid {
				w.insert(t, outcome)
			}
		}
		expect.Equal(t, "published rows", w.relayOnce(w.agent.Client), len(jobs)/2)

		// No agent has such a queue, PostgreSQL cannot store NUL, and a marked value is only for the adapters.
		unfit := []clientJob{
			{Queue: strings.Repeat("q", 49), Options: options{}},
			{Queue: "a.b", Options: options{}},
			{Queue: "rows\n", Options: options{}},
			{Options: options{"key": "a\x00"}},
			{Options: options{"lock": "a\x00"}},
			{Options: options{"priority": 1, "priority_scale": "nearest"}},
		}
		for i, outcome := range w.try(t, unfit...) {
			if outcome.RowError == "" {
				t.Errorf("%q, %q: got a row", cmp.Or(unfit[i].Queue, "rows"), unfit[i].Options)
			}
		}
	})
}
