// Package groupcommit batches the writes to one stream when the server syncs its disk after every write, so that the
// writes share the syncs.
//
// A [Writer] passes writes straight through until several are in flight at once. It then sends a sample of writes back
// to back, and compares the timestamps that the server gave them. A server that syncs cannot store two messages closer
// together than one sync takes. Load on either side hardly affects this measurement, whereas it would distort the
// timing of answers. The sample is repeated each minute. The patched server of a release shares syncs by itself. It
// stamps the messages of one sync close together, so it gets no groups.
//
// If the server syncs, new writes wait while others are in flight. They are then sent as one atomic batch, called a
// group, if there are enough of them to pay for its fixed cost. Nothing is sent while a group is in flight, because one
// message can make the server refuse the whole group:
//
//	the group is   because                      its writes
//	stored                                      are answered, each with its sequence
//	refused        one of them is a duplicate   are resent in groups of half the size, and finally one by one
//	refused        of anything else             are resent one by one, and get their own answers
//	unanswered                                  are resent one by one; their ids keep them from being stored twice
//
// The server spends most of a group's syncs on making a store for it, when its first message arrives. So after a group
// of many callers, the next write opens a group at once. The other callers join it until the server answers that first
// message. Otherwise the callers would split into two halves that take turns, and pay for two groups. Over a slow
// link, and beside many other busy agents, groups are still sent whole.
//
// A caller that has more messages ready, such as the lines of one request, says so with [WriteOptions.More]. Its writes then
// wait for each other even if the server is idle.
//
// Agents share the server's disk. If the server syncs, a writer therefore keeps only a few single writes in flight, and
// allows more only while their answers arrive quickly. The same limit applies for up to 6 s during the first
// measurement.
//
// # Guarantees
//
//   - Each write is answered exactly once, and stored at most once.
//   - Writes are stored in the order of the calls, unless a single write has to be repeated.
//   - A duplicate or a refusal fails no other write.
//   - A write is confirmed only when the server has synced it, and refused only when it will not be stored.
//   - A write is not passed to the [Stream] after its deadline.
//   - Writes are grouped only if the server syncs and the stream accepts groups.
//
// # Non-guarantees
//
//   - A server that runs out of space in the middle of a group keeps the first part unsynced, and does not answer. The
//     outcome of all these writes is unknown. The server adds the rest if it restarts before there was space to abandon
//     the group.
//   - A write of the sample waits up to 5 ms for the others.
//   - A write that announces another waits for it, for up to 20 ms or the fixed cost of a group (3 ms and seven syncs,
//     or twelve from nats-server 2.15.4 on), whichever is longer.
//   - A write that directly follows a group of many callers pays for a group and a second round trip, even if no other
//     write joins it.
//   - Each busy agent can have about four syncs waiting at the server. If those of all agents take over 2 s, groups
//     time out.
package groupcommit
