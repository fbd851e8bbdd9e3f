// Package bubble runs tests with the real nats-server in virtual time.
//
// [Test] runs a function in a testing/synctest bubble. There, the clock jumps forward whenever every goroutine waits, so a test
// pays for its work and not for its waits. [StartNATS] starts a server that is reached through memory. JetStream reads the same
// clock, so its schedules, TTLs and duplicate windows pass in virtual time too.
//
//	bubble.Test(t, func(t *testing.T) {
//		nc := bubble.StartNATS(t).Connect()
//		time.Sleep(24 * time.Hour)
//	})
//
// These rules apply inside a bubble:
//
//   - Open no socket and start no process. Time stands still while a goroutine waits for one.
//   - Time also stands still while a goroutine spins, or waits for a mutex whose holder sleeps. The test then hangs.
//   - Call neither t.Run nor t.Parallel. [Run] gives each subtest a bubble of its own.
//   - The clock starts at [Epoch], and work takes no time. Events that follow each other can have the same timestamp.
//   - Wait with [Until] or synctest.Wait. A poll at a short, fixed interval costs processor time for every virtual tick.
//
// # Guarantees
//
//   - Only one bubble runs at a time, and never beside a parallel test. nats-server has a global ticker and nats.go has a global
//     pool of timers, and neither may cross the edge of a bubble.
//   - A goroutine that outlives its test by more than a virtual minute fails the test.
//
// # Non-guarantees
//
//   - Goroutines that are runnable at the same virtual time run in any order.
//   - The server cannot join a cluster, because routes need sockets.
package bubble
