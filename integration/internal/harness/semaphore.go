package harness

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"
)

// A semaphore is a counting semaphore that several processes share. Each slot is a lock on a file, so a process that dies frees
// its slots.
type semaphore struct {
	path string // the prefix of the names of its files
	size int
}

// acquire waits for a free slot. The caller may call release more than once.
func (s *semaphore) acquire() (release func(), err error) {
	// Only the first waiter polls. The others block on this lock, so a process that frees a slot cannot take it back ahead of them.
	turn, err := lockFile(s.path+".queue", syscall.LOCK_EX)
	if err != nil {
		return nil, err
	}
	defer turn.Close()
	for {
		for i := range s.size {
			slot, err := lockFile(fmt.Sprint(s.path, ".", i), syscall.LOCK_EX|syscall.LOCK_NB)
			if err == nil {
				return sync.OnceFunc(func() { _ = slot.Close() }), nil
			}
			if !errors.Is(err, syscall.EWOULDBLOCK) {
				return nil, err
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// hold acquires a slot and keeps it until t ends, or until release is called.
func (s *semaphore) hold(t *testing.T) (release func()) {
	t.Helper()
	release, err := s.acquire()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return release
}

// lockFile opens or creates a file and calls flock on it. Closing the file releases the lock.
func lockFile(name string, how int) (*os.File, error) {
	file, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	for {
		err := syscall.Flock(int(file.Fd()), how)
		if err == nil {
			return file, nil
		}
		if !errors.Is(err, syscall.EINTR) {
			_ = file.Close()
			return nil, fmt.Errorf("lock %s: %w", name, err)
		}
	}
}
