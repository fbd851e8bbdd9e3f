// Package client works through the queues of a Fairlead agent, publishes to them, and operates them.
//
// # Work
//
// Name a capsule, which is a list of queues in the agent's file, and how many messages to work on at a time:
//
//	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
//	defer stop()
//	err := client.Work(ctx, "orders", 10, func(ctx context.Context, m *client.Message) error {
//		return ship(ctx, m.Data)
//	})
//
// A message whose handler returns nil is done. One whose handler fails is tried again after the queue's backoff; [Reject] sends it to
// the dead letters instead, and [RetryAfter] says when to try again. [Snooze], [SnoozeKey] and [SnoozeQueue] wait without using an attempt. Messages
// come at least once: a handler can see one twice.
//
// A handler reports on its job with [Message.SetProgress], [Message.SetOutput] and [Message.SetCost]. Others read that with [Job] and
// [Wait].
//
// # Publish
//
//	published, err := client.Publish(ctx, "orders", client.Message{Data: data, Key: "acme", Priority: "high"})
//
// The agent answers when JetStream has stored the message. With an ID it is safe to publish again when that is not known.
// [PublishInOrder] publishes a list of jobs, and stops at the first error.
//
// FAIRLEAD_SOCKET says where the agent is: unix:///path. Without it, the client uses [DefaultSocket], or else a running
// "fairlead run --dev". Package clienttest is an agent in memory, for tests.
//
// # Other calls
//
// A [Client] knows all calls of an agent's sockets. It is a path and a pool of keep-alive connections to it: [Client.PublishBatch] for
// streams of messages, [Client.Pull] and [Client.Settle] for workers of another kind, and what operators need, on the admin socket.
//
// Errors are of three kinds. An [*Error] is the agent's own answer. [ErrNoAgent] means that nobody listens on the
// socket: nothing was asked. [ErrConnectionLost] means that the agent went away before it answered: what was asked may or
// may not have happened. Whatever ended because its context ended matches context.Canceled or context.DeadlineExceeded.
//
// # Guarantees
//
//   - Work takes no more messages than it has free handlers, so none waits here while another worker is idle.
//   - Nothing waits for a slow handler: each result is told within milliseconds, with the next pull or by itself.
//   - Leases are extended while handlers run. After a restart the agent hears at once what still runs.
//   - A handler is told by the end of its context when its message is not this worker's any more.
//   - A cancelled or timed-out job is settled only when its handler has returned. Until then, or until its lease runs out, the next job
//     of its ordered key does not start.
//   - A worker that dies gives its messages back at once: they belong to a session, which ends with its connection.
//   - A Client may be used by any number of goroutines. What it reads from the agent is bounded, see [MaxAnswer].
//   - But for Work, nothing is retried behind the caller's back, so a publish is stored at most once per call. (A request goes to
//     another connection only when the first one was closed before any of it was sent.)
//
// # Non-guarantees
//
//   - Work cannot end a handler that never returns. It waits for it, unless the job has a time limit: see [ErrAbandoned].
//   - Calls of a Client have no time limit but that of the context.
package client
