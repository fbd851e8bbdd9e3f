//go:build !linux

package bench

import "time"

// preciseTimer uses Go's own timers, because kqueue, unlike epoll, can wait for fractions of a millisecond.
type preciseTimer struct{}

func newPreciseTimer() (*preciseTimer, error) { return &preciseTimer{}, nil }

func (*preciseTimer) sleepUntil(due time.Time) error {
	time.Sleep(time.Until(due))
	return nil
}

func (*preciseTimer) close() {}
