package command

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

func TestPauseAndResumeCommands(t *testing.T) {
	agent := clienttest.New(t)
	s := newShell(t, agent)
	agent.Put(0, "acme", "m")
	for _, c := range [][2]string{
		{"pause default", "queue default is paused\n"}, {"resume default", "queue default is not paused\n"},
		{"pause default --key acme", "tenant acme of queue default is paused\n"},
		{"pause default --key=", "tenant (unkeyed) of queue default is paused\n"},
		{"resume default --key=", "tenant (unkeyed) of queue default is not paused\n"},
	} {
		if out := s.mustRun(0, strings.Fields(c[0])...); out != c[1] {
			t.Errorf("%s: %q, want %q", c[0], out, c[1])
		}
	}
	if out := s.mustRun(0, "pull", "default"); out != "" {
		t.Errorf("pulled %s of a paused key", out)
	}
	var p api.Paused
	if err := json.Unmarshal([]byte(s.mustRun(0, "resume", "default", "--key", "acme", "-o", "json")), &p); err != nil || p.Paused || *p.Key != "acme" {
		t.Errorf("%+v %v", p, err)
	}
	if out := s.mustRun(0, "pull", "default"); out == "" {
		t.Error("pulled nothing after it was resumed")
	}
	s.mustRun(exitFailure, "pause", "nope")
	newShell(t, nil).mustRun(exitUnavailable, "pause", "default")
	agent.Break(&api.Error{Code: api.CodeBroker, Message: "away"})
	s.mustRun(exitUnavailable, "resume", "default")
}

func TestPauseKindCommand(t *testing.T) {
	t.Setenv("SUDO_USER", "olga")
	s := newShell(t, clienttest.New(t))
	s.mustRun(0, "publish", "default", "--kind", "a/b", "x")
	if out := s.mustRun(0, "pause", "default", "--kind", "a/b", "--reason", "bad & slow"); out != "kind a/b of queue default is paused\n" {
		t.Errorf("pause prints %q", out)
	}
	if out := s.mustRun(0, "queues", "default"); !strings.Contains(out, "paused: kind a/b, through agent test-1 at 2026-11-29 12:00:00Z, by olga: bad & slow\n") {
		t.Errorf("queues prints %s", out)
	}
	if out := s.mustRun(0, "pull", "default"); out != "" {
		t.Errorf("pulled %s of a paused kind", out)
	}
	s.mustRun(0, "resume", "default", "--kind", "a/b")
	s.mustRun(exitUsage, "pause", "default", "--kind=")
	s.mustRun(exitUsage, "pause", "default", "--kind=a", "--key=b")
	if out := s.mustRun(0, "pull", "default"); out == "" {
		t.Error("pulled nothing after the kind was resumed")
	}
}

func TestWeightCommand(t *testing.T) {
	s := newShell(t, clienttest.New(t))
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"acme"}, "tenant acme of queue default has weight 1, unless its jobs set another\n"},
		{[]string{"acme", "2.5"}, "tenant acme of queue default has weight 2.5, set by an operator, through agent test-1 at 2026-11-29 12:00:00Z\n"},
		{[]string{"acme", "--unset"}, "tenant acme of queue default has weight 1, unless its jobs set another\n"},
		{[]string{"", "0.001"}, "tenant (unkeyed) of queue default has weight 0.001, set by an operator, through agent test-1 at 2026-11-29 12:00:00Z\n"},
	} {
		if out := s.mustRun(0, append([]string{"weight", "default"}, c.args...)...); out != c.want {
			t.Errorf("%q: %q, want %q", c.args, out, c.want)
		}
	}
	var w api.KeyWeight
	if err := json.Unmarshal([]byte(s.mustRun(0, "weight", "default", "", "-o", "json")), &w); err != nil || w.Weight != 0.001 || w.From != api.WeightOverride {
		t.Errorf("%+v %v", w, err)
	}
	if out := weightSource(&api.KeyWeight{From: api.WeightConfig}); out != "from the queue's configuration" {
		t.Error(out)
	}
	s.mustRun(exitFailure, "weight", "nope", "acme")
}

func TestPurgeCommand(t *testing.T) {
	agent := clienttest.New(t)
	s := newShell(t, agent)
	for i := range 5000 {
		agent.Put(i%3, []string{"a", ""}[i%2], "m")
	}
	s.mustRun(0, "pull", "default", "--max", "10")
	before := agent.Requests()
	if out := s.mustRun(0, "purge", "default", "--key", "a", "--yes"); out != "tenant a of queue default: 2495 jobs removed\n" {
		t.Error(out)
	}
	if n := agent.Requests() - before; n != 3 { // a look, and two pieces
		t.Errorf("%d requests", n)
	}
	var p api.Purged
	if err := json.Unmarshal([]byte(s.mustRun(0, "purge", "default", "--yes", "-o", "json")), &p); err != nil || p.Removed != 2495 || p.Key != nil {
		t.Errorf("%+v %v", p, err)
	}
	if waiting, inFlight := agent.Waiting(); waiting != 0 || inFlight != 10 {
		t.Errorf("%d waiting, %d in flight", waiting, inFlight)
	}
	if out := s.mustRun(0, "purge", "default", "--key="); out != "tenant (unkeyed) of queue default: 0 jobs removed\n" {
		t.Error(out)
	}
	if s.errs.String() != "" {
		t.Errorf("stderr, which is no terminal: %s", s.errs.String())
	}
	s.mustRun(exitFailure, "purge", "nope", "--yes")
}

func TestConfirm(t *testing.T) {
	for answer, want := range map[string]bool{"y\n": true, "YES\n": true, " y ": true, "n\n": false, "\n": false, "": false, "yep\n": false, "no\ny\n": false} {
		var out bytes.Buffer
		key := "a\x1bb"
		if got := confirm(strings.NewReader(answer), &out, purgeQuestion(client.PurgeRequest{Queue: "orders", Key: &key}, 1)); got != want {
			t.Errorf("%q: %v", answer, got)
		}
		if out.String() != `Remove the 1 waiting job of tenant a\x1bb of queue orders permanently? [y/N] ` {
			t.Error(out.String())
		}
	}
	if q := purgeQuestion(client.PurgeRequest{Queue: "orders", Kind: new("mail")}, -1); q != "Remove all waiting jobs of kind mail of queue orders permanently?" {
		t.Error(q)
	}
	if q := purgeQuestion(client.PurgeRequest{Queue: "orders"}, -1); q != "Remove all waiting jobs of queue orders permanently?" {
		t.Error(q)
	}
}

func TestWhatOperatorsSetIsShown(t *testing.T) {
	said := api.Said{Agent: "a1", At: time.Date(2026, 11, 29, 12, 0, 0, 0, time.UTC)}
	q := &api.QueueStatus{
		QueueSummary: api.QueueSummary{Name: "orders", Paused: true},
		Keys:         []api.KeyStat{{Key: "acme", Waiting: 3, Weight: 2, From: api.WeightOverride, Paused: true}},
		Controls: api.QueueControls{
			Paused: &said, PausedKeys: []api.PausedKey{{Key: "", Said: said}, {Key: "acme"}}, Weights: make([]api.SetWeight, maxControls+5),
		},
	}
	var out bytes.Buffer
	printQueue(&out, q)
	for _, want := range []string{
		"paused: no jobs are delivered, through agent a1 at 2026-11-29 12:00:00Z\n", "acme (paused)  3        0          2       override\n",
		"paused            (unkeyed)  through agent a1", "\nand 5 more\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, out.String())
		}
	}
	out.Reset()
	printQueues(&out, &api.QueueList{Queues: []api.QueueSummary{q.QueueSummary}})
	if !strings.Contains(out.String(), "orders (paused)") {
		t.Error(out.String())
	}
	if line := capsuleQueues(&api.CapsuleStatus{Queues: []api.CapsuleQueue{{Name: "a", Paused: true}, {Name: "b", PausedKeys: 2}}}); line != "a (paused) > b (2 tenants paused)" {
		t.Error(line)
	}
}

// Why work waits is said in a sentence, whatever a tenant is called.
func TestWhatIsHeldBackIsSaid(t *testing.T) {
	summary := api.QueueSummary{Name: "orders", HeldBack: []api.HeldBack{{Says: "2,530 of ac\nme wait: 3 of 2 in flight"}}}
	var one, all bytes.Buffer
	printQueue(&one, &api.QueueStatus{QueueSummary: summary})
	printQueues(&all, &api.QueueList{Queues: []api.QueueSummary{summary}})
	const want = `2,530 of ac\nme wait: 3 of 2 in flight` + "\n"
	if !strings.Contains(one.String(), "\n"+want) || !strings.HasSuffix(all.String(), "\norders: "+want) {
		t.Errorf("got %s%s", one.String(), all.String())
	}
}

func TestQueuesAreCompleted(t *testing.T) {
	s := newShell(t, clienttest.New(t))
	for _, command := range []string{"pause", "resume", "weight", "purge"} {
		if out := s.mustRun(0, "__complete", command, ""); !strings.HasPrefix(out, "default\n") {
			t.Errorf("%s: %s", command, out)
		}
	}
}

func TestTheStatusShowsTheOrderOfACapsulesQueues(t *testing.T) {
	for order, want := range map[string]string{"": "a > b", "turns": "a, b (in turns)"} {
		if got := capsuleQueues(&api.CapsuleStatus{Order: order, Queues: []api.CapsuleQueue{{Name: "a"}, {Name: "b"}}}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
