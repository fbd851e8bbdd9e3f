package servicetest_test

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/servicetest"
)

const twoCapsules = `
queues: [{name: q, single_active_consumer: true}]
capsules: [{name: first, queues: [q]}, {name: second, queues: [q]}]
`

// awaitLease returns the fence with which a capsule gets the lease. The timeout is too short for a lease to expire.
func awaitLease(t *testing.T, f *servicetest.Fixture, capsule string) uint64 {
	t.Helper()
	candidate := f.Leases.Find(capsule, "q")
	bubble.Until(t, 1500*time.Millisecond, capsule+" holds the lease", func() bool { return candidate.Status().Fence > 0 })
	return candidate.Status().Fence
}

// define tells only the first capsule whether the queue needs a lease.
func define(f *servicetest.Fixture, needsLease bool) {
	def := *f.Queue
	def.SingleActiveConsumer = needsLease
	f.Leases.Define(def, f.Settings().Capsules[0])
}

func TestALeasePassesOnWithAHigherFence(t *testing.T) {
	for name, release := range map[string]func(*servicetest.Fixture){
		"the holder no longer wants it": func(f *servicetest.Fixture) { f.Leases.Want("first", "q", false) },
		"the holder has stopped":        func(f *servicetest.Fixture) { f.Leases.Forget("first") },
		"the holder has a newer definition": func(f *servicetest.Fixture) {
			define(f, false)
			time.Sleep(1900 * time.Millisecond) // in virtual time, just before the lease is released
			f.Want("the rival's fence while the definition spreads", "0", f.Leases.Find("second", "q").Status().Fence)
		},
	} {
		t.Run(name, func(t *testing.T) {
			servicetest.Run(t, twoCapsules, func(t *testing.T, f *servicetest.Fixture) {
				f.Leases.Want("first", "q", true)
				earlier := awaitLease(t, f, "first")
				f.Leases.Want("second", "q", true)
				time.Sleep(time.Second) // virtual time in which the rival must not get the lease
				rival := f.Leases.Find("second", "q").Status()
				f.Want("the holder that the rival sees, and its own fence", "a/first 0", rival.Holder, rival.Fence)
				release(f)
				if later := awaitLease(t, f, "second"); later <= earlier {
					t.Errorf("the fence went from %d to %d", earlier, later)
				}
			})
		})
	}
}

func TestANewCandidateInheritsTheRequestOfARunningCapsule(t *testing.T) {
	servicetest.Run(t, twoCapsules, func(t *testing.T, f *servicetest.Fixture) {
		define(f, false)
		f.Leases.Want("first", "q", true)
		define(f, true)
		awaitLease(t, f, "first")

		f.Leases.Forget("first")
		define(f, true)
		time.Sleep(time.Second) // virtual time in which no request may appear
		f.Want("the request after the capsule has stopped", "false", f.Leases.Find("first", "q").Status().Wanted)
	})
}
