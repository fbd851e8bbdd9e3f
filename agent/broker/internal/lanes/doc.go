// Package lanes decides when each publish to a queue is sent, and in which order.
//
// Most publishes need nothing but one write, and go straight on to the [Writer]. Some need more. They ask the leader a question first,
// or JetStream calls them a duplicate, or a limit refuses them. Later publishes must not overtake those, but other tenants should not
// wait for them. So each tenant has a lane, which exists only while somebody waits in it:
//
//	Arrive ──> wait for the id ──> (questions) ──> wait for the turn ──> Store ──> wait for room ──> Writer
//	           earlier publishes                   earlier lines                   earlier writes that a
//	           of the id have ended                have been sent                  limit has refused
//
// A [Ticket] is one publish's position. It keeps its number of arrival throughout, so a publish that has to be sent again goes back in
// front of all that came later. The questions of different ids run side by side, and only the writes take turns.
//
// A publish only ever waits for publishes that arrived before it, so there is no deadlock within an agent.
//
// # Guarantees
//
//   - The ordered publishes of a lane are first sent in the order of their arrival.
//   - An exclusive publish begins when all earlier publishes of its id have ended, and later ones begin when it has ended. So its
//     questions see every earlier job of the id, even one that has needed a second write.
//   - The other publishes of an id do not wait for each other's outcome.
//   - While a write waits for room, no later write of its tenant is sent. If the whole queue is full, that holds for all tenants.
//   - A tenant that has reached max_messages_per_key holds up no other lane.
//   - Each write is answered exactly once.
//
// # Non-guarantees
//
//   - Writes are sent without waiting for earlier answers. A write that is refused, or turns out to need a second try, can therefore be
//     overtaken by those that were already sent.
//   - There is no order between agents.
package lanes
