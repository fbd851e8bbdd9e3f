// Package world implements [leader.World] on NATS. A world is the environment of a queue's member, which is one agent's
// participant in that queue: the other agents, the clock and the queue's streams. Package leader therefore needs to
// know nothing about NATS, and a simulation can replace this package.
//
//	member ──Ask──> fl.lead.<queue> ──> leader          journal.go   appends and reads journal records
//	       <─answers, wake-ups─ inbox                   stream.go    lists and removes the queue's messages
//	                                                    packet.go    encodes requests and answers
//
// # Guarantees
//
//   - The member's callbacks run on its event loop, one at a time, and never after [World.Close].
//   - No method waits for the network.
//   - A journal record is written directly after the record that the caller names, or not at all.
//   - A message is reported as absent only if the stream's leader says so and the stream's counts agree. A replica may
//     lag, so its answer is not enough.
//   - Messages that were read from a replica are verified against the stream's leader.
//
// # Non-guarantees
//
//   - The notices that tell the queue's leader about new messages can be lost. The leader therefore also polls the
//     stream once a second.
package world
