package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

// env makes a lookup of a fixed environment.
func env(vars map[string]string) func(string) (string, bool) {
	return func(name string) (string, bool) {
		v, ok := vars[name]
		return v, ok
	}
}

// minimal is a short file that is accepted; tests add to it.
const minimal = `nats: {url: nats://nats:4222}
queues: [{name: q}]
capsules: [{name: c, queues: [q]}]
`

func mustParse(t *testing.T, text string) *Config {
	t.Helper()
	c, _, err := Parse("f.yaml", []byte(text), nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// problems gives what Parse says of a text, as lines without the file name.
func problems(t *testing.T, text string) []string {
	t.Helper()
	_, _, err := Parse("f.yaml", []byte(text), nil)
	return problemLines(t, err)
}

func problemLines(t *testing.T, err error) []string {
	t.Helper()
	if err == nil {
		return nil
	}
	var invalid *Invalid
	if !errors.As(err, &invalid) {
		t.Fatalf("the error is a %T, not an *Invalid: %v", err, err)
	}
	var lines []string
	for _, p := range invalid.Problems {
		lines = append(lines, strings.TrimPrefix(p.String(), p.File+":"))
	}
	return lines
}

func defaultQueue(name string) Queue {
	return Queue{
		Name:        name,
		Levels:      1,
		Limits:      Limits{Overflow: OverflowReject},
		Retry:       Retry{MaxAttempts: 5, Backoff: []time.Duration{5 * time.Second, 10 * time.Second, 20 * time.Second, 40 * time.Second}, Jitter: 0.15},
		DeadLetters: DeadLetters{Enabled: true, MaxAge: 720 * time.Hour},
		AckWait:     30 * time.Second,
		DedupWindow: 2 * time.Minute,
		Storage:     Storage{Type: "file", Compression: "s2"},
	}
}

func defaultConfig() *Config {
	return &Config{
		Agent: Agent{DrainTimeout: 30 * time.Second, PollInterval: 250 * time.Millisecond},
		NATS:  NATS{URLs: []string{"nats://nats:4222"}, Prefix: "fl"},
		Listen: Listen{
			Socket: "/run/fairlead/agent.sock", Mode: 0o660, AdminSocket: "/run/fairlead/admin.sock",
			ProbesHTTP: "127.0.0.1:9464", DashboardHTTP: "127.0.0.1:9465",
		},
		Coordination: Coordination{Bucket: "fairlead", HeartbeatInterval: 2 * time.Second, StaleAfter: 10 * time.Second, LeaseTTL: 10 * time.Second, Lead: true, Replicas: 1},
		Log:          Log{Level: "info", Format: "json"},
		Readiness:    Readiness{Broker: true},
		Queues:       []Queue{defaultQueue("q")},
		Capsules:     []Capsule{{Name: "c", Queues: []string{"q"}, Order: OrderStrict, Concurrency: 10, Lease: time.Minute, FailingAfter: 20, FollowsSlots: true}},
	}
}

func diff(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%s\nwant\n%s", dump(got), dump(want))
	}
}

func dump(v any) string {
	if lines, ok := v.([]string); ok {
		return strings.Join(lines, "\n")
	}
	return strings.ReplaceAll(fmt.Sprintf("%+v", v), " ", "\n  ")
}

func TestDefaults(t *testing.T) {
	c, warnings, err := Parse("f.yaml", []byte(minimal), nil)
	if err != nil || len(warnings) > 0 {
		t.Fatal(err, warnings)
	}
	diff(t, c, defaultConfig())
}

func TestEveryValueOfAFullFile(t *testing.T) {
	data, err := os.ReadFile("testdata/full.yaml")
	if err != nil {
		t.Fatal(err)
	}
	c, warnings, err := Parse("full.yaml", data, nil)
	if err != nil || len(warnings) != 1 || warnings[0].Path != "queues[1].limits.max_messages_per_key" { // beside sources
		t.Fatal(err, warnings)
	}
	one, two := 1, 2
	critical := defaultQueue("critical")
	critical.Levels, critical.LevelNames, critical.DefaultPriority = 3, []string{"high", "medium", "low"}, 1
	critical.FairShare.Enabled = true
	critical.Limits.MaxMessages, critical.Limits.Overflow = 7, OverflowRing
	critical.DeadLetters.Evicted = true
	diff(t, c, &Config{
		Outbox: &Outbox{URL: "env:DATABASE_URL"},
		Agent:  Agent{ID: "orders-7f9c", DrainTimeout: 31 * time.Second, DrainTimeoutSet: true, PollInterval: 300 * time.Millisecond},
		NATS: NATS{
			URLs: []string{"nats://a:4222", "nats://b:4222"}, Prefix: "stage", Creds: "/run/secrets/app.creds",
			TLS: &TLS{CA: "/run/tls/ca.pem", Cert: "/run/tls/tls.crt", Key: "/run/tls/tls.key"},
		},
		Listen: Listen{
			Socket: "/run/app/a.sock", Mode: 0o600, AdminSocket: "/run/app/ops.sock", ProbesHTTP: ":9464", DashboardHTTP: "",
			AllowUIDs: []uint32{1000, 1001}, AllowGIDs: []uint32{20},
		},
		Coordination: Coordination{Bucket: "team", HeartbeatInterval: time.Second, StaleAfter: 5 * time.Second, LeaseTTL: 8 * time.Second, LeaseTTLSet: true, Lead: true, Replicas: 3},
		Log:          Log{Level: "debug", Format: "text"},
		Metrics:      Metrics{TopKeys: 20},
		Readiness:    Readiness{Broker: false},
		Queues: []Queue{critical, {
			Name: "orders", Revision: 4, Levels: 3, DefaultPriority: 2, StarvationGuard: 10,
			FairShare:            FairShare{Enabled: true, Storage: true, Weights: map[string]Weight{"acme": 3000, "b.c": 125, "": 1}, KeyFrom: &KeyFrom{Header: "X-Tenant"}},
			SingleActiveConsumer: true,
			Limits:               Limits{MaxMessages: 100000, MaxBytes: 1 << 30, MaxMessagesPerKey: 500, MaxRetrying: 900, MaxPayload: 1 << 20, Overflow: OverflowReject, InFlight: 20, Rate: Rate{100, time.Second}},
			Plans:                map[string]Plan{"default": {InFlight: 2, Rate: Rate{1000, time.Hour}, Burst: 10}, "premium": {Weight: 2500, InFlight: 10}},
			Tenants:              map[string]string{"acme": "premium"},
			Retry:                Retry{MaxAttempts: 7, Backoff: []time.Duration{time.Second, 90 * time.Second}, Jitter: 0.5},
			DeadLetters:          DeadLetters{Enabled: true, MaxAge: 48 * time.Hour, RetryPriority: &two, Overflow: "ring", MinAge: new(24 * time.Hour)},
			AckWait:              20 * time.Second,
			UnknownKindGrace:     14 * time.Minute,
			TTL:                  time.Hour,
			DedupWindow:          5 * time.Minute,
			Compress:             &Compress{Algorithm: "gzip", MinBytes: 2048},
			ConcurrencyPerKey:    1,
			OrderedKeys:          true,
			Sources:              []Source{{Stream: "EVENTS", Subject: "events.*.>", Key: "{{wildcard(1)}}", Priority: &one}},
			Schedules: []Schedule{
				{Name: "nightly", Cron: "30 2 * * 1-5", Timezone: "Europe/Berlin", Key: "acme", Data: `{"report": true}`},
				{Name: "often", Every: 10 * time.Minute, Data: "two\nlines\n"},
			},
			Storage: Storage{Type: "memory", Replicas: 3, Compression: "none", DelayedBytes: 2 << 20, DeadLetterBytes: 3 << 20},
		}},
		Capsules: []Capsule{{
			Name: "primary", Queues: []string{"critical", "orders"}, Order: OrderTurns, Concurrency: 12, Lease: 61 * time.Second, ConsumerPriority: -10, FailingAfter: 7,
		}},
	})
}

func TestSevenMistakesSevenPositions(t *testing.T) {
	data, err := os.ReadFile("testdata/seven.yaml")
	if err != nil {
		t.Fatal(err)
	}
	_, warnings, err := Parse("seven.yaml", data, nil)
	want, readErr := os.ReadFile("testdata/seven.golden")
	if readErr != nil {
		t.Fatal(readErr)
	}
	if err == nil || err.Error()+"\n" != string(want) || len(warnings) > 0 {
		t.Errorf("got\n%v\n%v\nwant\n%s", err, warnings, want)
	}
}

// What one setting takes from another when it is absent itself.
func TestDerivedDefaults(t *testing.T) {
	c := mustParse(t, `nats: {url: nats://n:4222, prefix: stage}
listen: {socket: /tmp/x/app.sock}
queues:
- {name: a, priority_levels: 4}
- {name: b, priority_levels: [x, y, z], storage: {replicas: 3}}
- {name: c, priority_levels: 5, default_priority: 4, sources: [{stream: S, subject: s.>}]}
- {name: d, priority_levels: [hi, lo], default_priority: lo, dead_letters: {retry_priority: hi}}
- {name: e, fair_share: {weights: {a: 2}}}
- {name: f, fair_share: {enabled: false}}
- {name: g}
capsules:
- {name: k, queues: [a, b, c, d, e, f]}
- {name: l, queues: [a, g], single_active_consumer: true}
`)
	got := fmt.Sprintln(
		c.Coordination.Bucket, c.Coordination.LeaseTTL, c.Coordination.Replicas, c.Listen.AdminSocket,
		c.Queues[0].DefaultPriority, c.Queues[1].DefaultPriority, c.Queues[2].DefaultPriority, c.Queues[2].Sources[0].Priority == nil,
		c.Queues[3].DefaultPriority, *c.Queues[3].DeadLetters.RetryPriority, c.Queues[4].FairShare.Enabled, c.Queues[5].FairShare.Enabled,
		c.Queues[0].SingleActiveConsumer, c.Queues[1].SingleActiveConsumer, c.Queues[6].SingleActiveConsumer,
	)
	want := "fairlead-stage 15s 3 /tmp/x/admin.sock 1 1 4 true 1 0 true false true false true\n"
	if got != want {
		t.Errorf("got  %swant %s", got, want)
	}
}

// A queue that no capsule names has one of its own name, with the defaults, after those of the file.
func TestQueuesHaveACapsule(t *testing.T) {
	own := func(name string) Capsule {
		return Capsule{Name: name, Queues: []string{name}, Order: OrderStrict, Concurrency: 10, Lease: time.Minute, FailingAfter: 20, FollowsSlots: true}
	}
	both := Capsule{Name: "both", Queues: []string{"b", "d"}, Order: OrderStrict, Concurrency: 3, Lease: time.Minute, FailingAfter: 20}
	for name, c := range map[string]struct {
		capsules string
		want     []Capsule
	}{
		"no capsules":         {"", []Capsule{own("a"), own("b"), own("c"), own("d")}},
		"an empty list":       {"capsules:", []Capsule{own("a"), own("b"), own("c"), own("d")}},
		"some queues named":   {"capsules: [{name: both, queues: [b, d], concurrency: 3}]", []Capsule{both, own("a"), own("c")}},
		"as if it were there": {"capsules: [{name: a, queues: [a]}, {name: b, queues: [b, c, d]}]", []Capsule{own("a"), {Name: "b", Queues: []string{"b", "c", "d"}, Order: OrderStrict, Concurrency: 10, Lease: time.Minute, FailingAfter: 20, FollowsSlots: true}}},
	} {
		t.Run(name, func(t *testing.T) {
			got, warnings, err := Parse("f.yaml", []byte("nats: {url: nats://n}\nqueues: [{name: a}, {name: b}, {name: c}, {name: d}]\n"+c.capsules+"\n"), nil)
			if err != nil || len(warnings) > 0 {
				t.Fatal(err, warnings)
			}
			diff(t, got.Capsules, c.want)
		})
	}
}

func TestWarnings(t *testing.T) {
	_, warnings, err := Parse("f.yaml", []byte(`nats: {embedded: {}}
queues:
- {name: alone}
- {name: q, fair_share: {enabled: false, weights: {a: 2}}}
- {name: r, dead_letters: {evicted: true}}
- {name: s, single_active_consumer: true, ack_wait: 5s}
- {name: t, limits: {max_messages_per_key: 9}, sources: [{stream: S, subject: a.>}, {stream: S, subject: a.*.b}, {stream: T, subject: a.>}]}
capsules: [{name: c, queues: [q, r, s, t]}]
`), nil)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, w := range warnings {
		got = append(got, w.String())
	}
	want := []string{
		"f.yaml:4:51: queues[1].fair_share.weights: weights have no effect while fair_share is off",
		"f.yaml:5:37: queues[2].dead_letters.evicted: this setting has no effect without limits.overflow: ring",
		"f.yaml:6:53: queues[3].ack_wait: the value is 5s, which is below coordination.lease_ttl (10s). If a single active consumer fails, its jobs still wait for the lease to expire",
		"f.yaml:7:44: queues[4].limits.max_messages_per_key: one tenant that reaches this limit blocks a source stream for all tenants: use max_messages instead",
		"f.yaml:7:106: queues[4].sources[1].subject: this subject (\"a.*.b\") and the subject \"a.>\" of sources[0] can match the same message, so one message would become two jobs",
	}
	diff(t, got, want)
}

func TestLoad(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	t.Setenv("FAIRLEAD_TEST_N", "7")
	file := write("a.yaml", strings.Replace(minimal, "capsules: [{name: c, queues: [q]}]", "capsules:\n- name: c\n  queues: [q]\n  concurrency: ${FAIRLEAD_TEST_N}\n", 1))
	c, _, err := Load(file)
	if err != nil {
		t.Fatal(err)
	}
	if c.Capsules[0].Concurrency != 7 {
		t.Errorf("concurrency is %d, want that of the environment", c.Capsules[0].Concurrency)
	}
	again, _, err := Load(file)
	if err != nil {
		t.Fatal(err)
	}
	if notInID.MatchString(c.Agent.ID) || c.Agent.ID == "" || c.Agent.ID == again.Agent.ID {
		t.Errorf("agent ids %q and %q: want two usable, different ones", c.Agent.ID, again.Agent.ID)
	}
	named := write("named.yaml", "agent: {id: me}\n"+minimal)
	if c, _, err := Load(named); err != nil || c.Agent.ID != "me" {
		t.Errorf("an id of the file was not kept: %v %v", c, err)
	}

	missing := filepath.Join(dir, "none.yaml")
	_, _, err = Load(missing)
	if !errors.Is(err, fs.ErrNotExist) || err.Error() != "config: "+missing+":1:1: the file cannot be read: no such file or directory" {
		t.Errorf("missing file: %v", err)
	}
	if _, _, err = Load(dir); err == nil || err.Error() != "config: "+dir+":1:1: the file cannot be read: this path is a folder: give the path of the configuration file" {
		t.Errorf("folder: %v", err)
	}
	if _, _, err = Load(write("big.yaml", minimal+strings.Repeat("#\n", 1<<19))); err == nil || !strings.Contains(err.Error(), "is larger than the limit of 1MiB") {
		t.Errorf("big file: %v", err)
	}
	if _, _, err = Load("/dev/zero"); err == nil || !strings.Contains(err.Error(), "is larger than the limit of 1MiB") {
		t.Errorf("endless file: %v", err)
	}
}

func TestAShortAckWaitMattersOnlyForASingleActiveConsumer(t *testing.T) {
	for _, settings := range []string{"ack_wait: 5s", "single_active_consumer: true, ack_wait: 10s"} {
		_, warnings, err := Parse("f.yaml", []byte("nats: {url: \"nats://127.0.0.1\"}\nqueues: [{name: q, "+settings+"}]"), func(string) (string, bool) { return "", false })
		if err != nil || len(warnings) > 0 {
			t.Errorf("%s: %v, %v", settings, warnings, err)
		}
	}
}
