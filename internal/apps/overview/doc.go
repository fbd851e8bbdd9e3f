// Package overview takes snapshots of an agent and its queues for the dashboard, the top command and the metrics.
//
//   - A [Ledger] observes every delivery. While there are viewers, it notes the weights that are set on jobs.
//   - A [Watcher] builds an [api.Overview] on request, and caches it briefly for other viewers. It asks the leaders for
//     their queues' backlogs and delivery counters, and turns the differences into rates and shares. For the metrics it
//     takes a [Sample] of each queue, which omits the details that only people read.
//   - [Watcher.Remember] records each queue's activity twice a minute, from data that the agent already has. A new
//     viewer therefore sees the last hour.
//
// # Terms
//
//   - A tenant is active if it has waiting or running jobs, or had a delivery within the [Window].
//   - A tenant's share is its fraction of all deliveries within the window. Its fair share is its fraction of the total
//     weight of all active tenants, which is the share that it would get if all of them always had jobs of one
//     priority. A tenant with less work gets less than its fair share without having to wait, and the other tenants get
//     the remainder.
//   - A tenant is noisy if it has at least [NoisyFrom] waiting jobs, and that is either a quarter more than the mean of
//     all tenants with jobs, or more than twice the median of all active tenants. It stays noisy for one more window,
//     because the jobs delivered in that time waited behind its own backlog. A tenant is also noisy while its long jobs
//     take more than its fair share of the worker time, and another tenant that gets far less is waiting. All other
//     tenants are quiet.
//   - A tenant is outsized if its backlog makes it noisy, but it gets less than its fair share. An overview counts it
//     as neither noisy nor quiet. A [Sample] counts it as noisy.
//
// # Guarantees
//
//   - Without viewers or scrapes, no server is queried. After [Linger], a delivery costs only one read of a flag.
//   - However many viewers there are, at most one overview is built per [Interval], and building takes at most a
//     quarter of the time.
//   - The shares of the listed tenants and of the rest add up to 1, if any job was delivered.
//   - The size of an overview is bounded: it has rows for at most [MaxRows] tenants across all queues, except that
//     each queue may have [LeastRows].
//   - A queue that cannot be queried is shown in its last known state, with the time of that state. It does not prevent
//     other queues from being shown.
//
// # Non-guarantees
//
//   - A weight that is set only on jobs is known only to the agents that deliver those jobs.
//   - The leader lists only its largest and its busiest tenants. The deliveries of all other tenants count towards the
//     rest.
//   - A tenant's fair share is accurate only within one priority level. Jobs of a higher priority come first, whatever
//     their tenant's weight.
//   - The numbers in an overview are read one after another, not atomically.
package overview
