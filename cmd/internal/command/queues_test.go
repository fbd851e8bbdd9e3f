package command

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

func TestAQueueShowsItsDroppedDeadLetters(t *testing.T) {
	var out strings.Builder
	printQueue(&out, &api.QueueStatus{DeadDropped: 17})
	if text := out.String(); !strings.Contains(text, "dead letters dropped") || !strings.Contains(text, ": 17\n") {
		t.Error(text)
	}
}
