package broker

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// Each publish of an id waits only for the one before it. So a refused one must not end while its own predecessor is under way.
func TestARefusedLockKeepsTheVersionsOfItsIDInOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		lead, resume := r.Lead, make(chan struct{})
		var versions atomic.Int32 // that have begun to ask the leader
		r.Lead = func(ctx context.Context, name string, d leader.Do) (*leader.Answer, error) {
			if d.Locks {
				return &leader.Answer{}, nil // an older agent could lead
			}
			if d.Newest != nil && versions.Add(1) == 1 {
				<-resume
			}
			return lead(ctx, name, d)
		}
		publish := func(data, lock string) <-chan error {
			outcome := make(chan error, 1)
			p := Publication{Level: 1, Key: "acme", ID: "doc", Data: []byte(data), Replace: true, Lock: lock}
			r.PublishAsync(r.q, p, func(_ Receipt, err error) { outcome <- err })
			return outcome
		}
		first, locked, last := publish("first", ""), publish("locked", "doc"), publish("last", "")
		synctest.Wait()
		if n := versions.Load(); n != 1 {
			t.Errorf("%d versions are under way at once", n)
		}
		close(resume)
		if err := wait(t, locked, "the version with a lock"); err == nil {
			t.Error("the lock was accepted")
		}
		for _, outcome := range []<-chan error{first, last} {
			if err := wait(t, outcome, "a version without a lock"); err != nil {
				t.Fatal(err)
			}
		}
		if got := fmt.Sprint(r.takeRemaining()); got != "[last]" {
			t.Errorf("got %s", got)
		}
	})
}
