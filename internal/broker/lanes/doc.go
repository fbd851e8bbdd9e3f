// Package lanes decides when each publish to a queue is sent, and in which order.
//
// Most publishes need only one write, and take a fast path to the [Writer]. Others take longer, because they have to
// query the leader first, JetStream reports them as duplicates, or a limit refuses them. Later publishes of the same
// tenant must not overtake these, but other tenants should not wait for them. Each tenant therefore has its own lane,
// which exists only while a publish waits in it:
//
//	Arrive ──> wait for the id ──> (queries) ──> wait for the turn ──> Store ──> wait for capacity ──> Writer
//	           earlier publishes                 earlier publishes               earlier writes that a
//	           of the id have ended              have been sent                  limit has refused
//
// A [Ticket] is one publish's position. It keeps its arrival number throughout, so a publish that has to be sent again
// goes back in front of all later ones. The queries for different ids run concurrently, and only the writes take turns.
//
// A publish only ever waits for publishes that arrived before it, so there is no deadlock within an agent.
//
// # Guarantees
//
//   - The ordered publishes of a lane are first sent in the order of their arrival. Those that need a second
//     write also send it in that order, if the first writes were answered in order.
//   - An exclusive publish begins when all earlier publishes of its id have ended, and later ones begin when it has
//     ended. Its queries therefore see every earlier job with the id, even one that needed a second write.
//   - The other publishes of an id do not wait for each other's outcome.
//   - While a write waits for free capacity, no later write of its tenant is sent. If the whole queue is full, that
//     holds for all tenants.
//   - A tenant that has reached max_messages_per_key or its share delays no other lane.
//   - Each write is answered exactly once.
//
// # Non-guarantees
//
//   - Writes are sent without waiting for earlier answers. A write that is refused, or turns out to need a second
//     attempt, can therefore be overtaken by writes that were already sent. A write counts as sent once it is passed
//     to the [Writer], even if it still waits there.
//   - There is no order between agents.
package lanes
