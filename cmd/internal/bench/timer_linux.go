package bench

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// preciseTimer sleeps for fractions of a millisecond. Go's own timers cannot: an idle process waits for them in epoll, which counts
// whole milliseconds. A timerfd wakes epoll when it is due, and unlike nanosleep it does not occupy one of Go's processors.
// Only one goroutine may use a timer.
type preciseTimer struct {
	fd   int
	file *os.File // reads fd through Go's poller
}

func newPreciseTimer() (*preciseTimer, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	return &preciseTimer{fd, os.NewFile(uintptr(fd), "timer")}, nil
}

func (t *preciseTimer) sleepUntil(due time.Time) error {
	left := time.Until(due)
	if left <= 0 {
		return nil // zero would disarm the timer
	}
	if err := unix.TimerfdSettime(t.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(left))}, nil); err != nil {
		return err
	}
	var expirations [8]byte
	_, err := t.file.Read(expirations[:])
	return err
}

func (t *preciseTimer) close() { _ = t.file.Close() }
