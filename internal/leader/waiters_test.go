package leader

import (
	"testing"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

func TestTheLongestWaiterThatCanRunTheJobIsWoken(t *testing.T) {
	var ws waiters
	ws.add(waiter{incarnation: "again", accepts: queue.AcceptsAlone})
	ws.add(waiter{incarnation: "busy", accepts: queue.AcceptsShared})
	ws.add(waiter{incarnation: "gone", accepts: queue.AcceptsAlone})
	ws.add(waiter{incarnation: "empty", accepts: queue.AcceptsAlone})
	ws.add(waiter{incarnation: "again", accepts: queue.AcceptsSuspect})
	ws.drop("gone")
	got := ws.pop(queue.AcceptsSuspect).incarnation
	if w := ws.pop(queue.AcceptsAlone); w != nil {
		t.Errorf("%s cannot run a job alone", w.incarnation)
	}
	for turn := 0; ws.len() > 0; turn = testloop.Next(turn) {
		got += " " + ws.pop(queue.AcceptsShared).incarnation
	}
	if got != "empty busy again" {
		t.Errorf("woken were %s", got)
	}
}
