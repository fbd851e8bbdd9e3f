package client

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestQuickHandlersWaitForTheOpenPull(t *testing.T) {
	for name, c := range map[string]struct {
		running int
		took    time.Duration
		want    bool
	}{
		"all have ended at once":    {0, linger / 2, false},
		"all have ended after work": {0, 5 * linger, true},
		"another one still runs":    {1, linger / 2, true},
	} {
		w := &worker{session: &Session{}, running: c.running, lastStart: time.Now(), pullsInFlight: 1, requested: 24}
		w.lastEnd, w.sequence.invited = w.lastStart.Add(c.took), w.session
		w.sequence.add()
		expect.Equal(t, "a further pull if "+name, w.mayOverlap(39), c.want)
	}
}
