package leases

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/nats/bucket"
)

// fakeBucket has one record. Its requests take a millisecond, and those of who is cut off get no answer. Nobody watches it.
type fakeBucket struct {
	mu  sync.Mutex
	now bucket.Entry
}

// fakeCandidate is a runner with its line to the bucket.
type fakeCandidate struct {
	*Runner
	b    *fakeBucket
	mu   sync.Mutex
	cut  bool
	told string
}

// reach takes the time of a request, and fails for who is cut off.
func (c *fakeCandidate) reach(ctx context.Context) error {
	time.Sleep(time.Millisecond)
	c.mu.Lock()
	cut := c.cut
	c.mu.Unlock()
	if cut {
		<-ctx.Done()
	}
	return ctx.Err()
}

func (c *fakeCandidate) Read(ctx context.Context, _ string) (bucket.Entry, error) {
	if err := c.reach(ctx); err != nil {
		return bucket.Entry{}, err
	}
	c.b.mu.Lock()
	defer c.b.mu.Unlock()
	return c.b.now, nil
}

func (c *fakeCandidate) Swap(ctx context.Context, _ string, value []byte, revision uint64) (uint64, error) {
	if err := c.reach(ctx); err != nil {
		return 0, err
	}
	c.b.mu.Lock()
	defer c.b.mu.Unlock()
	if c.b.now.Revision != revision {
		return 0, bucket.ErrConflict
	}
	c.b.now = bucket.Entry{Value: value, Revision: revision + 1}
	return c.b.now.Revision, nil
}

func newCandidate(b *fakeBucket, id string) *fakeCandidate {
	c := &fakeCandidate{b: b}
	c.Runner = Run(c, "lease.orders", Config{ID: id, Boot: id, TTL: 10 * time.Second}, func(a Action) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if fence, _ := c.Held(); a.Kind == Begin && fence != a.Fence || a.Kind == End && fence != 0 {
			c.told += "too early: "
		}
		c.told += fmt.Sprint(a.Kind, a.Reason, " ")
	})
	c.Tell((*Machine).Want)
	return c
}

func (c *fakeCandidate) holds() bool {
	_, until := c.Held()
	return time.Now().Before(until)
}

// wait returns how long it takes until a candidate holds the lease, or does not.
func (c *fakeCandidate) wait(holds bool) time.Duration {
	began := time.Now()
	for c.holds() != holds && time.Since(began) < time.Minute {
		time.Sleep(time.Millisecond)
	}
	return time.Since(began)
}

func TestRunner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &fakeBucket{}
		first := newCandidate(b, "first")
		first.wait(true)
		second := newCandidate(b, "second")
		time.Sleep(time.Minute)
		if !first.holds() || second.holds() {
			t.Fatal("the first does not keep the lease")
		}
		one, _ := first.Held()
		if err := first.Stop(t.Context()); err != nil || first.holds() || first.Stop(t.Context()) != nil {
			t.Errorf("Stop = %v", err)
		}
		if took := second.wait(true); took > 2400*time.Millisecond { // by polls alone
			t.Errorf("takeover after %s", took)
		}
		if two, _ := second.Held(); two <= one {
			t.Errorf("fence %d after %d", two, one)
		}

		third := newCandidate(b, "third")
		time.Sleep(time.Minute)
		second.mu.Lock()
		second.cut = true
		second.mu.Unlock()
		if took := second.wait(false); took > 6667*time.Millisecond {
			t.Errorf("trust ended %s after the cut", took)
		}
		if took := third.wait(true); took > 4*time.Second {
			t.Errorf("takeover %s after the end of trust", took)
		}
		third.mu.Lock()
		third.cut = true
		third.mu.Unlock()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := third.Stop(ctx); !errors.Is(err, ErrNotReleased) || third.holds() {
			t.Errorf("Stop = %v, want ErrNotReleased", err)
		}
		if want := fmt.Sprint(Begin, " ", End, Released, " "); first.told != want || third.told != want {
			t.Errorf("told %q and %q, want %q", first.told, third.told, want)
		}
		second.mu.Lock()
		second.cut = false
		second.mu.Unlock()
		if err := second.Stop(t.Context()); err != nil {
			t.Errorf("Stop = %v", err)
		}
		if err := newCandidate(b, "fourth").Stop(ctx); err != nil {
			t.Errorf("Stop = %v of one that has nothing to release, when its time is over", err)
		}
	})
}
