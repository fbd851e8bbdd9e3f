// Package client publishes jobs to a Fairlead agent, runs them, and administers the agent's queues.
//
// # Typed jobs
//
// [DefineJob] ties a queue and a kind to the types of a payload and an output, so that the compiler checks publishers
// and handlers:
//
//	var summarize = client.DefineJob[Doc, Summary]("docs", "summarize")
//
// The methods of a [JobDefinition] build on the calls below, which treat a payload as bytes.
//
// # Work
//
// Pass [Work] the name of a capsule, which is a list of queues in the agent's configuration, and the number of jobs to
// run at a time:
//
//	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
//	defer stop()
//	err := client.Work(ctx, "orders", 10, func(ctx context.Context, m *client.Message) error {
//		return ship(ctx, m.Data)
//	})
//
// If the handler returns nil, the job is done. If it returns an error, the job is retried after the queue's backoff.
// [Reject] sends the job to the dead letters instead, and [RetryAfter] sets the delay of the retry. [Snooze], [SnoozeKey]
// and [SnoozeQueue] postpone the job without using an attempt. Delivery is at least once, so a handler can see the same
// job twice.
//
// A handler reports on its job with [Message.SetProgress], [Message.SetOutput] and [Message.SetCost]. Other processes
// look the job up with [Job] and [Wait].
//
// # Steps
//
// A long or costly job stores its finished parts with [Step], in a queue that has steps: true. After a retry, a crash or
// a deploy, the handler runs again from its start, and each stored step returns its value without running:
//
//	func research(ctx context.Context, m *client.Message) error {
//		notes, err := client.Step(ctx, m, "read", func(ctx context.Context) ([]string, error) { return read(ctx, m.Data) })
//		if err != nil {
//			return err
//		}
//		if err := client.Sleep(ctx, m, "cool-off", time.Hour); err != nil {
//			return err
//		}
//		_, err = client.Step(ctx, m, "send", func(ctx context.Context) (string, error) { return send(ctx, notes) })
//		return err
//	}
//
// The job pauses at a [Sleep], and between steps when its worker stops or it should give way; see [ErrPaused]. Deferred
// calls run at every pause. For parallel steps, prefer an errgroup without a context, because a pause would cancel that
// context and with it the other steps.
//
// # Publish
//
//	published, err := client.Publish(ctx, "orders", client.Message{Data: data, Key: "acme", Priority: "high"})
//
// The agent responds once JetStream has stored the job. If the outcome is unknown, it is safe to publish a job with an ID
// again. [PublishInOrder] publishes a list of jobs, and stops at the first error.
//
// FAIRLEAD_SOCKET holds the agent's address, as unix:///path. Without it, the client uses [DefaultSocket], or else a
// running "fairlead run --dev". Package clienttest provides an in-memory agent for tests.
//
// # Other calls
//
// A [Client] holds a pool of keep-alive connections to one socket, and has a method for each API call. These include
// [Client.PublishBatch] for streams of jobs, [Client.Pull] and [Client.Settle] for custom workers, and the calls for
// operators on the admin socket.
//
// There are three kinds of error. An [*Error] is an error response from the agent. [ErrNoAgent] means that no agent is
// listening on the socket, so the request was not sent. [ErrConnectionLost] means that the connection broke before the
// agent responded, so the request may or may not have taken effect. A call that ends because of its context returns an
// error that wraps the context's cause, which is usually context.Canceled or context.DeadlineExceeded.
//
// # Guarantees
//
//   - Work pulls no more jobs than it has free handlers, so no job waits in this worker while another worker is idle.
//   - A slow handler delays no other job. Each result is sent within milliseconds, with the next pull or in a separate
//     request.
//   - Work extends leases while handlers run. After an agent restarts, Work reports the running jobs to it at once.
//   - A handler's context ends when its job is revoked.
//   - A cancelled or timed-out job is settled only when its handler has returned. With ordered_keys, the tenant's next job
//     does not start until then, or until the lease expires.
//   - If a worker dies, its jobs return to the queue at once. They belong to a session, which ends with its connection.
//   - A Client is safe for concurrent use. The size of the responses that it reads is limited; see [MaxAnswer].
//   - Except in Work and in its handlers, the client does not retry requests, so one call of Publish stores a job at most
//     once. A request moves to another connection only if the first connection was closed before any byte was sent.
//   - A call with a [Handler]'s context waits for an agent that restarts. It never sends a job without an ID again if the
//     agent may have stored it.
//
// # Non-guarantees
//
//   - Work cannot stop a handler that never returns. It waits for the handler, unless the job has a time limit: see
//     [ErrAbandoned].
//   - A Client's calls have no timeout other than their context's.
package client
