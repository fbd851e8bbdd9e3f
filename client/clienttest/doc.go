// Package clienttest provides an in-memory fake agent, for testing programs that use package client. It serves the
// socket API on a real Unix socket, without JetStream. It is to the client what net/http/httptest is to an HTTP client.
//
//	func TestGreeting(t *testing.T) {
//		agent := clienttest.New(t)
//		agent.Put(0, "acme", "Ada")
//		go client.Work(t.Context(), "default", 1, greet)
//		agent.Await(t, "the greeting", func() bool { return len(agent.Settled()) == 1 })
//		if got := agent.Settled()[0]; got.Result != api.Ack {
//			t.Errorf("got %+v", got)
//		}
//	}
//
// # Guarantees
//
//   - Bodies, headers and status codes are those of the real socket API.
//   - Priorities are strict. Within a level, the tenant with the smallest served/weight goes next, and ties go to the
//     smaller key.
//   - Each queue has its own jobs, ids and settings. A queue that is not in Agent.Queue or Agent.Queues is refused.
//   - A job that fails its last attempt becomes a dead letter, like a rejected job.
//   - Jobs can be looked up, waited for and cancelled, as in a queue with history and app_cancel. Time limits run in real time.
//   - Every queue stores steps, with the real limits. A job keeps them through retries and snoozes.
//   - A job that waits for a signal stays paused until it gets one, or until Agent.TimeOut. Only a timeout of 0 ends by itself.
//
// # Non-guarantees
//
//   - Leases do not expire, and nothing outlives the Agent.
//   - A job that failed or was snoozed is available again at once, even if the worker asked for a delay. A sleep
//     therefore pauses its job once, and is then over. Wake finds no job to wake.
//   - Lookups have no estimates of a job's place and start.
//   - A job that was published with a delay can be listed and cancelled, but never becomes due.
//   - The replace option has no maximum wait, and is ignored for a job without an id.
//   - Locks and the costs of steps are recorded, but not enforced.
package clienttest
