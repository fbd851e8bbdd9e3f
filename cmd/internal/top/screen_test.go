package top

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/charmbracelet/x/ansi"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/cmd/internal/golden"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

var noon = time.Date(2026, 11, 29, 12, 0, 0, 0, time.UTC)

// example is an agent with a noisy neighbour.
func example() *api.Overview {
	acme := "acme"
	flood := api.Work{TimeShare: 0.9, Measured: true, FailureRate: 0.03, RunSeconds: 0.09}
	level := func(p int, name string, waiting, inFlight uint64, rate float64) api.LevelOverview {
		return api.LevelOverview{LevelStat: api.LevelStat{Priority: p, Name: name, Waiting: waiting, InFlight: inFlight, OldestAgeSeconds: 3.5}, DeliveredPerSecond: rate}
	}
	return &api.Overview{
		At: noon,
		Status: &api.AgentStatus{
			Agent: "orders-7f9c", State: "active", UptimeSeconds: 61, Broker: api.BrokerStatus{Connected: true},
			Capsules: []api.CapsuleStatus{{Name: "primary", Concurrency: 10, InFlight: 8, Credit: 2, Delivered: 1841, Queues: []api.CapsuleQueue{
				{Name: "ledger", Lease: "holder", LeaseHolder: "orders-7f9c/primary", Fence: 1796005447399687, LeaseAgeSeconds: 310},
				{Name: "orders", Why: "backs off: capsule x of agent b has consumer priority 10"}}}},
			Peers: []api.Peer{{Agent: "orders-b2d1", Capsule: "primary", Queues: []string{"orders"}, Demand: true, AgeSeconds: 1.1}},
		},
		Queues: []api.QueueOverview{
			{
				QueueSummary: api.QueueSummary{Name: "orders", Levels: 3, Waiting: 1004, InFlight: 8, Delayed: 2, Dead: 3,
					HeldBack: []api.HeldBack{{Key: &acme, Waiting: 1, Because: api.HeldByInFlight, Limit: 1, Says: "acme has 3 jobs waiting: 1 of 1 in flight"}}}, FairShare: true, OldestAgeSeconds: 63, DeliveredPerSecond: 120.5, TenantsActive: 15,
				LevelStats: []api.LevelOverview{level(0, "high", 4, 1, 20), level(1, "medium", 700, 7, 100.5), level(2, "low", 300, 0, 0)},
				Tenants: []api.TenantOverview{
					{Key: "flood", Noisy: true, Waiting: 1000, InFlight: 6, Weight: 1, PerSecond: 80, Share: 0.66, Fair: 0.05, WaitedSeconds: 12, LongestSeconds: 63, OldestAgeSeconds: 63, Work: flood},
					{Key: "acme", Waiting: 3, InFlight: 1, Weight: 3, PerSecond: 30, Share: 0.25, Fair: 0.15, WaitedSeconds: 0.012, LongestSeconds: 0.2, OldestAgeSeconds: 0.1},
					{Key: "", Waiting: 1, InFlight: 1, Weight: 1, PerSecond: 1, Share: 0.01, Fair: 0.05, Paused: true, OldestAgeSeconds: -1},
				},
				Rest:  api.TenantsOverview{Tenants: 12, PerSecond: 9.5, Deliveries: 40, Share: 0.08, Fair: 0.75, WaitedSeconds: 0.02},
				Quiet: api.TenantsOverview{Tenants: 14, Deliveries: 100, WaitedSeconds: 0.012}, Noisy: api.TenantsOverview{Tenants: 1, Waiting: 1000, Deliveries: 300, Share: 0.66, Fair: 0.05, WaitedSeconds: 12, Work: flood},
				Work:  api.Work{TimeShare: 1, Measured: true, FailureRate: 0.02, RunSeconds: 0.066},
				Kinds: []api.KindStat{{Kind: "mail", Running: 8, Started: 1841, Ended: 1833, FailureRate: 0.02, MeanSeconds: 0.066, Share: 0.97}, {Kind: "pdf", Paused: true}}, KindsTotal: 5,
			},
			{QueueSummary: api.QueueSummary{Name: "ledger", Levels: 1, Paused: true}, LevelStats: []api.LevelOverview{level(0, "", 0, 0, 0)}},
		},
	}
}

func modelWithExample(width, height int) Model {
	return Model{}.Resize(width, height).SetOverview(example(), noon)
}

func press(m Model, keys ...string) Model {
	for _, k := range keys {
		m, _ = m.Press(k)
	}
	return m
}

func TestScreens(t *testing.T) {
	for i, name := range Names() {
		golden.Check(t, name+".txt", press(modelWithExample(120, 14), fmt.Sprint(i+1)).Screen()+"\n")
	}
	golden.Check(t, "narrow.txt", press(modelWithExample(60, 12), "3").Screen()+"\n")
	golden.Check(t, "empty.txt", Model{}.Resize(80, 5).Screen()+"\n")
	golden.Check(t, "lost.txt", modelWithExample(120, 9).SetError(errors.New("client: no agent answers on /run/x.sock"), noon.Add(7*time.Second)).Screen()+"\n")
	var b strings.Builder
	if err := Print(&b, "", example()); err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "print.txt", b.String())
}

func TestTheHeadlineNamesFailingCapsulesAKindAndTenants(t *testing.T) {
	o := example()
	o.Status.Capsules[0].Failing, o.Status.Peers[0].Failing = true, true
	q := &o.Queues[0]
	q.Culprit = &api.Culprit{Kind: "mail", Says: "the kind mail is slow"}
	q.HeldBack = []api.HeldBack{{Kind: "pdf", Because: "paused", Waiting: 1}}
	headline := strings.Join(findings(o), "\n")
	for _, want := range []string{"primary of agent orders-7f9c is failing", "primary of agent orders-b2d1 is failing", "orders: the kind mail is slow", "noisy"} {
		if !strings.Contains(headline, want) {
			t.Errorf("want %q in:\n%s", want, headline)
		}
	}
	if atLimit(q, nil) {
		t.Error("a paused kind counts as a limit of the whole queue")
	}
}

// shownTenants returns the names in the rows of the tenants' table.
func shownTenants(m Model) string {
	var names []string
	for _, line := range m.rows() {
		names = append(names, strings.TrimSpace(line[8:26]))
	}
	return strings.Join(names, "|")
}

func TestSortAndFilter(t *testing.T) {
	m := press(modelWithExample(200, 20), "3")
	for _, c := range []struct{ keys, want string }{
		{"", "flood (noisy)|acme (limited)|(unkeyed) (paused)|(12 more)"},
		{"s s", "(12 more)|(unkeyed) (paused)|acme (limited)|flood (noisy)"},       // by tenant
		{"s s s", "flood (noisy)|acme (limited)|(unkeyed) (paused)|(12 more)"},     // by what waits
		{"s s s s s", "acme (limited)|flood (noisy)|(unkeyed) (paused)|(12 more)"}, // by weight
		{"/ A c M", "acme (limited)"},
		{"/ x backspace n o i enter q", "flood (noisy)"},
		{"/ n o i enter esc", "flood (noisy)|acme (limited)|(unkeyed) (paused)|(12 more)"},
		{"/ n o i esc", "flood (noisy)|acme (limited)|(unkeyed) (paused)|(12 more)"},
		{"/ z z", ""},
		{strings.Repeat("s ", len(tables[2].headers)+1), "flood (noisy)|acme (limited)|(unkeyed) (paused)|(12 more)"}, // behind the last column
	} {
		if got := shownTenants(press(m, strings.Fields(c.keys)...)); got != c.want {
			t.Errorf("%q: %s, want %s", c.keys, got, c.want)
		}
	}
	if got := press(m, "/", "q").Screen(); !strings.Contains(got, "filter: q_") {
		t.Error("q, typed into the filter, is no command")
	}
}

func TestQuit(t *testing.T) {
	for key, want := range map[string]bool{"q": true, "esc": true, "ctrl+c": true, "x": false, "1": false, "7": false} {
		if _, quit := modelWithExample(80, 20).Press(key); quit != want {
			t.Errorf("%s ends it: %v", key, quit)
		}
	}
	if _, quit := press(modelWithExample(80, 20), "/", "x", "enter").Press("esc"); quit {
		t.Error("esc drops the filter first")
	}
	if _, quit := press(modelWithExample(80, 20), "/").Press("ctrl+c"); !quit {
		t.Error("ctrl+c ends it also while the filter is typed")
	}
}

// An agent that was away and is back shows as live, and what it says is from now on.
func TestBack(t *testing.T) {
	m := modelWithExample(120, 12).SetError(errors.New("away"), noon.Add(time.Second))
	if !strings.Contains(m.Screen(), "reconnecting, this is 1s old") || !strings.Contains(m.Screen(), "away") {
		t.Error(m.Screen())
	}
	if got := m.SetOverview(example(), noon.Add(2*time.Second)).Screen(); !strings.Contains(got, "live") || strings.Contains(got, "away") {
		t.Error(got)
	}
}

func TestScroll(t *testing.T) {
	o := example()
	for i := range 100 {
		o.Queues[0].Tenants = append(o.Queues[0].Tenants, api.TenantOverview{Key: fmt.Sprintf("t%03d", i), Weight: 1})
	}
	m := press(Model{}.Resize(150, 20).SetOverview(o, noon), "3")
	end := strings.Fields(strings.Repeat("pgdown ", 10))
	if got := press(m, end...).Screen(); !strings.Contains(got, "(12 more)") || strings.Contains(got, "flood (") {
		t.Errorf("at the end:\n%s", got)
	}
	if got := press(press(m, "pgdown"), "pgup").Screen(); got != m.Screen() {
		t.Errorf("back at the start:\n%s", got)
	}
	if got := press(m, "up", "up", "down").Screen(); strings.Contains(got, "flood (") || !strings.Contains(got, "acme") {
		t.Errorf("a row further:\n%s", got)
	}
	// There are fewer rows than there were: the table is not empty.
	if got := press(m, end...).SetOverview(example(), noon).Screen(); !strings.Contains(got, "flood (") {
		t.Errorf("with fewer rows:\n%s", got)
	}
}

// Whatever keys and errors are, whatever the size is: no line is too wide, no screen too high, and nothing but the program's
// own colours is an escape sequence.
func TestHostile(t *testing.T) {
	longtest.Only(t)
	evil := []string{"\x1b[2J\x1b[31mred", "\x1b]0;title\x07", "a\nb\r\nc", "\t\ttab", "\u202eright to left", "\x9b31m", "wide 漢字かな漢字かな漢字かな", "e\u0301\u0301\u0301", "👩‍👩‍👧‍👦 family", "\xff\xfe", strings.Repeat("long", 100), "", " "}
	o := example()
	o.Problem, o.Status.Agent, o.Status.Warnings = evil[0], evil[2], evil
	o.Status.Peers[0].Agent, o.Status.Capsules[0].Queues[1].Why, o.Status.Capsules[0].Queues[0].LeaseHolder = evil[1], evil[0]+evil[2], evil[4]
	for _, key := range evil {
		o.Queues[0].Tenants = append(o.Queues[0].Tenants, api.TenantOverview{Key: key, Noisy: true, Weight: 1, Share: 0.5, Fair: 2})
	}
	o.Queues[0].LevelStats[1].Name = evil[0]
	r := rand.New(rand.NewPCG(3, 4))
	keys := append([]string{"1", "2", "3", "4", "5", "6", "tab", "s", "r", "/", "enter", "esc", "p", "?", "up", "down", "pgdown", "G", "backspace", "left", "\x1b", "漢"}, evil...)
	for _, colour := range []bool{false, true} {
		m := Model{Colour: colour}
		for range 4000 {
			switch r.IntN(6) {
			case 0:
				m = m.Resize(r.IntN(160), r.IntN(40))
			case 1:
				m = m.SetOverview(o, noon)
			case 2:
				m = m.SetError(errors.New(evil[r.IntN(len(evil))]), noon)
			default:
				m, _ = m.Press(keys[r.IntN(len(keys))])
			}
			checkScreen(t, m)
		}
	}
	var b strings.Builder
	if err := Print(&b, "", o); err != nil {
		t.Fatal(err)
	}
	if got := b.String(); strings.ContainsAny(got, "\x1b\x07\u009b\r\u202e") || !strings.Contains(got, `\x1b[2J`) {
		t.Errorf("printed: %q", got)
	}
}

func checkScreen(t *testing.T, m Model) {
	t.Helper()
	screen := m.Screen()
	if m.width == 0 || m.height == 0 {
		if screen != "" {
			t.Fatalf("on no terminal: %q", screen)
		}
		return
	}
	lines := strings.Split(screen, "\n")
	if len(lines) > m.height {
		t.Fatalf("%d lines on %d", len(lines), m.height)
	}
	for _, line := range lines {
		if w := ansi.StringWidth(line); w > m.width {
			t.Fatalf("%d cells on %d: %q", w, m.width, line)
		}
	}
	bare := screen
	if m.Colour {
		for _, s := range []string{bold, red, green, amber, invert, "0"} {
			bare = strings.ReplaceAll(bare, "\x1b["+s+"m", "")
		}
	}
	if strings.ContainsAny(bare, "\x1b\x07\r\t\u202e\u009b") {
		t.Fatalf("an escape sequence of somebody else's: %q", bare)
	}
}

func TestTheHeadlineNamesUpToThreeNoisyTenants(t *testing.T) {
	var q api.QueueOverview
	for i, want := range []string{"a is noisy", "a and b are noisy", "a, b and c are noisy", "a, b, c and 1 more are noisy"} {
		q.Tenants = append(q.Tenants, api.TenantOverview{Key: "quiet"}, api.TenantOverview{Key: "abcd"[i : i+1], Noisy: true})
		q.Noisy.Tenants++
		if got := nameNoisy(&q); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
