// Package world is what a member of a queue has around it: the other agents, the time, and the queue's streams. It implements
// [leader.World] on NATS, so that package leader needs to know none of that, and a simulation can stand in for it.
//
//	member ──Ask──> fl.lead.<queue> ──> leader          journal.go   records: one behind the other, or refused
//	       <─answers, work─ inbox                       stream.go    messages: read, listed, removed
//	                                                    packet.go    what agents say to each other
//
// # Guarantees
//
//   - Functions of the member are called on its loop, one after the other, and never after [World.Close].
//   - No method waits for the network.
//   - A record is written behind the one that it names, or not at all.
//   - What is said not to exist was asked of the stream's leader, not of a replica that may be behind, and the stream's counts agree.
//   - What a replica says exists was compared with the stream's leader.
//
// # Non-guarantees
//
//   - The leader's notices of new messages can be lost. It looks for itself once a second.
package world
