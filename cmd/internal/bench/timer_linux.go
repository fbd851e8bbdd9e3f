package bench

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// preciseTimer sleeps with sub-millisecond precision. Go's timers cannot do that on Linux, because an idle process
// waits for them in epoll, whose timeout is in whole milliseconds. A timerfd wakes epoll on time and, unlike nanosleep,
// does not occupy one of Go's processors. A preciseTimer is not safe for concurrent use.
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
