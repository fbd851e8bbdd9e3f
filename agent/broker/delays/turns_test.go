package delays

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/config"
)

func TestTurns(t *testing.T) {
	var due []names.Delayed
	for _, text := range strings.Fields("p2.a1 p2.a2 p2.a3 p2.b1 p2.b2 d.c1 p0.e1") {
		class, handle, _ := strings.Cut(text, ".")
		due = append(due, names.Delayed{Class: class, Token: handle[:1], Handle: handle})
	}
	def := config.Queue{Levels: 3, DefaultPriority: 1}
	var turns turns
	want := func(order string) {
		t.Helper()
		var got []string
		for _, d := range turns.order(def, due) {
			got = append(got, d.Handle)
		}
		if strings.Join(got, " ") != order {
			t.Errorf("got %v, want %s", got, order)
		}
	}
	want("e1 c1 a1 a2 a3 b1 b2")
	def.FairShare.Enabled = true
	want("e1 c1 a1 b1 a2 b2 a3")
	turns.entered(def, due[0])
	due = due[1:]
	want("e1 c1 b1 a2 b2 a3")
}
