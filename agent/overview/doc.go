// Package overview takes snapshots of an agent for people who look, on the dashboard and with the command line's top, and for metrics.
//
//   - A [Ledger] hears of every delivery and keeps, while somebody looks, what each tenant got since it was asked last.
//   - A [Watcher] takes an [api.Overview] when somebody asks for one, and keeps it for a moment for others who do. It asks
//     the leaders what their queues hold and have delivered, and turns the differences into rates and shares. For metrics it
//     takes a [Sample] of each queue, without what only people read.
//   - [Watcher.Remember] has it note twice a minute what each queue does, as the agent knows it anyway. So the last hour is there for who
//     comes to look.
//
// # Words
//
//   - A tenant is active when something of it waits, is in flight, or was delivered within the [Window].
//   - Its share is its part of all deliveries within the window, and its fair share its part of the weights of all active
//     tenants: what it would get if all of them had work of one level all the time. A tenant that has less to do gets less than its
//     fair share, without having to wait; what it leaves goes to the others.
//   - A tenant is noisy while it has a quarter more waiting than the mean of all tenants that have messages, or more than twice
//     the median of all that are active, and at least [NoisyFrom] messages; and for a window more, in which what it gets has waited for its
//     own backlog. It is also noisy while its long jobs hold more than its fair share of the worker time, and another tenant waits
//     that gets far less. All others are quiet.
//
// # Guarantees
//
//   - While nobody looks or scrapes no server is asked, and [Linger] later a delivery costs one read of a flag.
//   - However many look, one overview is taken per [Interval], and that takes a quarter of the time at most.
//   - The shares of the listed tenants and of the rest add up to 1, if anything was delivered.
//   - The answer is bounded: [MaxRows] tenants in all queues together, and at least [LeastRows] of each.
//   - A queue that cannot be looked at is shown as it was, with the time when it was so, and does not keep others from being
//     shown.
//
// # Non-guarantees
//
//   - Under a leader without counters, deliveries are those of this agent, and the overview says so. A weight that only messages carry
//     is known to the agents that deliver them.
//   - The leader names its largest and its busiest tenants. The deliveries of all others count towards the rest.
//   - A tenant's fair share is right within a level only: who has work at a higher one comes first, whatever its weight is.
//   - The numbers of one overview were read one after the other.
package overview
