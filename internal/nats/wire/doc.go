// Package wire sends requests to JetStream and classifies each outcome as a reply, a refusal or a timeout. It knows
// JetStream's API, but nothing about queues.
//
// # Requests
//
// A [Wire] is one agent's JetStream client. Writes are frequent and each needs a confirmation, so they go through
// [Wire.Writes], a [Requester] that needs no goroutine per request. Rarer calls block until the reply arrives:
// [Wire.API], [Wire.Read], [Wire.Subjects] and [Wire.Delete].
//
// # Outcomes
//
//	JetStream replied      the result, or one of [APIError], [FullError], [RefusedError] and [ErrConflict]
//	no server received it  [ErrNobody] or [ErrUnavailable]: the request had no effect
//	sent, but timed out    [ErrOutcomeUnknown]: the request may have taken effect
//	permission denied      [NotPermittedError]: the request had no effect
//
// NATS does not reply to a request that the agent has no permission to send. It reports an asynchronous error on the
// connection instead. Pass that error to [Wire.Deny], which fails the calls that are waiting.
//
// # Guarantees
//
//   - The outcome of each request is reported once, even if the connection breaks or the Wire is closed.
//   - An unsent request is never reported as having an unknown outcome. A sent publish is reported as having had no
//     effect only if the server says so.
//   - At most 192 deletes and 4,096 writes are in flight. Further ones wait.
//   - [Wire.Read] and [Wire.Subjects] ask the stream's leader, so they do not show deleted messages. Only across a
//     leaf node's link can Read return a message that was just deleted.
//   - If a replica supplies a stream's info, [Wire.Stream], [Wire.Info] and [Wire.Subjects] return it together with
//     [ErrLeaderless]. A caller that only shows the info accepts it with [Roughly].
//
// # Non-guarantees
//
//   - Only [Wire.Store], [Wire.Delete] and [Wire.Overwrite] retry the write or delete of a message, because repeating
//     theirs is safe.
//   - [Wire.API] and the calls that use it, such as [Wire.Purge], report a timeout as [ErrUnavailable], although the
//     request may have taken effect. A delete that times out wraps both that error and [ErrOutcomeUnknown].
//   - A write to a denied subject fails only half a second after the denial, because the denial may concern another
//     request.
//
// Package broker passes this package's errors on to its callers.
package wire
