// Package group lets the agents that serve the same queues discover each other, and agree on which definition of each
// queue is in force.
//
// All state is stored in the coordination bucket and mirrored in memory. A [Group] belongs to one agent, and writes
// that agent's heartbeats. After each heartbeat it checks which peers have gone stale, and puts definitions in force. A
// separate goroutine notifies listeners of changes.
//
// # Heartbeats, peers, demand
//
// Each agent has a heartbeat record, hb.<agent>. It is written every interval, and within 100 ms of a change to its
// content. For each capsule, it lists the queues, the consumer priority, whether an app uses the capsule (demand), and
// whether that app keeps crashing on its jobs (failing). It also lists the revision and hash of each definition in the
// agent's configuration file. The agent is said to carry these definitions.
//
//	          the record changes
//	        ┌──────────────────────┐
//	        v                      │
//	──> live ──unchanged for───> stale ──unchanged for 6 hours──> JetStream deletes the record
//	        │    stale_after
//	        └──the record is deleted (clean stop)──> gone
//
// Each agent measures time with its own monotonic clock, and never compares the clocks of different machines. Before it
// declares a peer stale, it writes a heartbeat of its own. Once that write is confirmed, the mirror has everything that
// was stored before it. A stalled watch, or a pause of this agent, therefore cannot make other agents look dead. Time
// during which the bucket was unusable does not count.
//
// A random incarnation id, called boot, distinguishes one run of an agent from the next. An agent that finds a record
// under its own id overwrites it, on the assumption that its predecessor has crashed. If another process keeps writing
// under that id, the one whose first heartbeat has the higher revision gives way, and reports that through
// [Config.Duplicate].
//
// # The relay
//
// If every agent watched every heartbeat, the traffic would grow with the square of the fleet's size. So in a fleet of
// more than four agents, one agent acts as the relay. It writes a digest in each interval and after each change. The
// digest lists the heartbeats that changed, went stale or were deleted, and has a checksum of all live heartbeats. The
// relay holds that record by compare-and-set, and names two standbys that take over when it stops or falls silent.
//
//	watching all ──a digest has this agent's checksum──> following: own heartbeat and digest only
//	      ^                                                   │
//	      └──none has for three intervals; named a standby; a definition to replace
//
// If a follower misses a change, the checksums differ, and it returns to watching all heartbeats.
//
// # Definitions
//
// The record def.<queue> holds the definition in force. Agents can have different configuration files:
//
//	nothing in force                                      this agent's file is put in force
//	the file says the same                                nothing to do
//	the file has a higher revision                        it is put in force
//	another definition, which a live agent carries        this agent follows it, and warns
//	another definition, which no live agent carries       this agent's file is put in force
//	another one that this version cannot use, but carried this agent keeps to its own file, and warns
//
// When several files could be put in force, the live agent with the highest revision does it.
//
// A definition is put in force by compare-and-set, and only after two things have happened. First, a heartbeat that
// carries the definition has been stored. Otherwise other agents would find no carrier, and replace it. Second, the
// mirror has caught up with the bucket. Otherwise live carriers of the old definition could look gone. The loser of a
// race checks again, and follows the winner. The old definition applies until the record is written.
//
// As a result, an edit on a single agent simply takes effect. A rolling deploy puts the new file in force once the last
// agent with the old file has stopped. Raising the revision makes a file win immediately.
//
// # Guarantees
//
//   - Agents that see the same bucket, and can use the definition in force, agree on it.
//   - A definition in force that a live agent carries is replaced only by one with a higher revision.
//   - One start, stop, crash or edit of one agent changes the definition in force at most once. Without such an event,
//     it does not change.
//   - A peer that stops cleanly is gone as soon as the watch reports it. A peer that dies is gone stale_after after its
//     last heartbeat was seen, plus one round trip.
//   - A lost, late, repeated or unanswered write is resolved by checking the bucket again. None of them changes what is
//     decided.
//   - If several live agents have the same id, all but the first to have started are told.
//
// # Non-guarantees
//
//   - For a moment after a change, agents can have different definitions.
//   - Liveness is only an estimate. An agent that is paused or disconnected for longer than stale_after counts as gone,
//     and its definition may be replaced. If it comes back with a higher revision, its definition wins again.
//   - When the relay dies, followers learn of changes up to two intervals late, or up to four if the standbys die with
//     it.
//   - While the bucket is unusable, no agent is seen to join or leave.
//   - Agents of different versions can compute different hashes for one file. The older agent then warns about the
//     newer one. An agent whose version cannot use the definition in force runs a different definition from its peers.
//   - When the bucket is deleted and recreated, the first agent to write puts its definition in force.
package group
