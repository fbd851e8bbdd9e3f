package delays

import (
	"testing"
	"time"
)

// With an urgent message late at every look, a flood still runs for most of the time.
func TestHoldsDoNotStarveAFlood(t *testing.T) {
	const looks = 10_000
	var h hold
	held := 0
	for i := range looks {
		now := time.Unix(1, 0).Add(time.Duration(i) * heldPollInterval)
		if h.update(now) {
			h.since = now
			held++
		} else {
			h.since = time.Time{}
		}
	}
	if held < looks/10 || held > looks/7 {
		t.Errorf("it was held back at %d of %d looks", held, looks)
	}
}
