package client

import (
	"math/rand/v2"
	"time"
)

const (
	minBackoff = 50 * time.Millisecond // the delay after a failed request; doubles up to maxBackoff
	maxBackoff = 500 * time.Millisecond
)

// nextBackoff doubles pause, and keeps it between minBackoff and maxBackoff.
func nextBackoff(pause time.Duration) time.Duration { return min(max(2*pause, minBackoff), maxBackoff) }

// jitter returns a random duration between pause/2 and pause, so that an agent's workers do not all retry at the same
// moment.
func jitter(pause time.Duration) time.Duration { return pause/2 + rand.N(pause/2+1) }
