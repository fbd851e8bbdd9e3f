// Package groupcommit lets the writes to one stream share the syncs of a server that waits for its disk after each.
//
// A [Writer] passes writes straight on until several are under way at once. It then sends a sample of them back to back, and looks at
// the times that the server gave them: a server that syncs cannot store two messages closer together than one sync takes. Load on
// either side hardly disturbs that, as it would any timing of answers. The sample is repeated each minute.
//
// With such a server, writes wait while others are under way, and leave together as one atomic batch, a group, if there are enough
// to pay for its fixed cost. Nothing is sent behind a group, because the server refuses it whole for the sake of one message:
//
//	the group is   because                      its writes
//	stored                                      are answered, each with its sequence
//	refused        one of them is a duplicate   go again in groups of half the size, and at last one by one
//	refused        of anything else             go again one by one, and get their own answers
//	unanswered                                  go again one by one; their ids keep them from being stored twice
//
// A caller that has more messages at hand, such as the lines of one request, says so with [Terms.More]. Its writes then wait for each other
// even if the server is idle.
//
// Agents share the server's disk. With a server that syncs, a writer therefore keeps only a few single writes under way. It allows more
// only while their answers come quickly. The same holds for up to 6 s while the first measurement is under way.
//
// # Guarantees
//
//   - Each write is answered exactly once, and stored at most once.
//   - Writes are stored in the order of the calls, unless one that went by itself has to be repeated.
//   - A duplicate or a refusal fails no other write.
//   - A write is confirmed only when the server has synced it, and refused only when it will not be stored.
//   - Without a server that syncs, and a stream that takes groups, no write is part of one.
//
// # Non-guarantees
//
//   - A server that runs out of room in the middle of a group keeps the first part unsynced, and says nothing. The outcome of all these
//     writes is unknown. It adds the rest if it restarts before there was room to abandon the group.
//   - A write of the sample waits up to 5 ms for the others.
//   - A write that announces another waits for it, for up to 20 ms or the fixed cost of a group (3 ms and seven syncs), whichever is longer.
//   - Each busy agent can have about four syncs waiting at the server. If those of all agents take over 2 s, groups time out.
package groupcommit
