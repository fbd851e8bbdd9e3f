//go:build !linux

package bench

import "time"

// preciseTimer sleeps with sub-millisecond precision. Outside Linux, time.Sleep is enough, because kqueue can wait for
// fractions of a millisecond.
type preciseTimer struct{}

func newPreciseTimer() (*preciseTimer, error) { return &preciseTimer{}, nil }

func (*preciseTimer) sleepUntil(due time.Time) error {
	time.Sleep(time.Until(due))
	return nil
}

func (*preciseTimer) close() {}
