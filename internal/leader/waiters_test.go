package leader

import (
	"testing"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

func TestTheLongestWaiterThatCanRunTheJobIsWoken(t *testing.T) {
	var ws waiters
	ws.add("again", queue.AcceptsAlone, nil)
	ws.add("busy", queue.AcceptsShared, nil)
	ws.add("gone", queue.AcceptsAlone, nil)
	ws.add("empty", queue.AcceptsAlone, nil)
	ws.add("again", queue.AcceptsSuspect, nil)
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
