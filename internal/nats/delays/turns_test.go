package delays

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
)

func fairQueue() config.Queue {
	return config.Queue{Levels: 3, DefaultPriority: 1, FairShare: config.FairShare{Enabled: true}}
}

// backlogOf reads messages as class.handle. The handle's first letter is the tenant.
func backlogOf(def config.Queue, messages string) *backlog {
	b := newBacklog(def)
	for text := range strings.FieldsSeq(messages) {
		class, handle, _ := strings.Cut(text, ".")
		b.add(names.Delayed{Class: class, Token: handle[:1], Handle: handle})
	}
	return b
}

// wantOrder takes all messages and gives them back.
func wantOrder(t *testing.T, b *backlog, order string) {
	t.Helper()
	var picks []pick
	var got []string
	for b.next() != nil {
		p := b.take(b.next())
		picks, got = append(picks, p), append(got, p.Handle)
	}
	for _, p := range slices.Backward(picks) {
		b.putBack(p)
	}
	if strings.Join(got, " ") != order {
		t.Errorf("got %v, want %s", got, order)
	}
}

func TestTurns(t *testing.T) {
	const due = "p2.a1 p2.a2 p2.a3 p2.b1 p2.b2 d.c1 p0.e1"
	wantOrder(t, backlogOf(config.Queue{Levels: 3, DefaultPriority: 1}, due), "e1 c1 a1 a2 a3 b1 b2")
	b := backlogOf(fairQueue(), due)
	wantOrder(t, b, "e1 c1 a1 b1 a2 b2 a3")
	b.take(b.lanes[address{subjectHead{class: "p2"}, "a"}])
	wantOrder(t, b, "e1 c1 b1 a2 b2 a3")
	wantOrder(t, b, "e1 c1 b1 a2 b2 a3") // a refusal costs no turn
}

func TestTwoNamesOfALevelShareATurn(t *testing.T) {
	wantOrder(t, backlogOf(fairQueue(), "d.a1 p1.a2 d.a3 p1.b1 p1.b2"), "a1 b1 a2 b2 a3")
}

func TestAParkedLineHoldsUpNobody(t *testing.T) {
	b, now := backlogOf(fairQueue(), "p0.a1 p0.b1 p2.c1"), time.Unix(1, 0)
	b.park(b.next(), now)
	b.park(b.next(), now)
	b.unpark(now.Add(-1), 2)
	wantOrder(t, b, "c1")
	b.unpark(now, 1)
	wantOrder(t, b, "a1 c1")
}
