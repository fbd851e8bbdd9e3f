package node

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
)

func TestAProblemIsShownAndLoggedUntilItIsCleared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		b := newProblemBoard(hclog.New(&hclog.LoggerOptions{Output: &log}))
		for range 90 {
			b.Report("a", NoLeader, "no leader")
			time.Sleep(time.Second)
		}
		if n := strings.Count(log.String(), "cannot serve"); n != 2 {
			t.Errorf("%d log lines in 90 s, want 2", n)
		}
		b.Report(AllQueues, NoBroker, "no NATS")
		if list := b.Of("a"); len(list) != 2 || list[0].Reason != NoLeader || time.Since(list[0].Since) != 90*time.Second {
			t.Errorf("queue a has %v", list)
		}
		if list := b.Of("b"); len(list) != 1 || list[0].Queue != "b" {
			t.Errorf("queue b has %v", list)
		}
		b.Clear(AllQueues, NoBroker)
		b.Clear("a", NoLeader)
		b.Clear("a", NoLeader)
		if len(b.Of("a")) != 0 || strings.Count(log.String(), "is over") != 2 {
			t.Errorf("left are %v, and the log is\n%s", b.Of("a"), &log)
		}
	})
}
