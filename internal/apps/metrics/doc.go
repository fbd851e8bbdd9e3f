// Package metrics exports an agent's metrics to Prometheus.
//
// The metrics have three sources:
//
//   - Events are counted as they happen. [Metrics] observes the delivery registry, and is told of publishes and
//     reloads.
//   - Current state, such as credit, leases and peers, is read at each scrape, along with the counters of other
//     packages. This queries no server.
//   - Values that only a queue's leader knows, such as the backlog and the age of the oldest job, are sampled by
//     package overview for each scrape. The scrape also reports the sample's age.
//
// # Labels
//
// All label values are bounded, either by the configuration (queues, levels and capsules) or by this code (results and
// reasons). Tenant names appear only if that is enabled, and then only for the largest and the busiest tenants. All
// tenants are grouped as quiet or noisy, by the rule of package overview and the last sample.
//
// Each queue has series for its first 200 kinds of job. Further kinds share one label value.
//
// # Guarantees
//
//   - For each queue, fairlead_delivered_total equals the sum of fairlead_settled_total over all results plus the jobs
//     in flight, whenever no delivery or settlement is in transit. The exception is a delivery that this agent adopts
//     from another agent, which counts as delivered only there.
//   - A scrape waits for NATS for at most two seconds. After that, it reports the previous sample.
//   - No tenant key appears unless TopKeys is above 0. Payloads, headers, ids and secrets never appear.
//
// # Non-guarantees
//
//   - All metrics except the sampled ones cover only this agent, and restart at zero with it.
//   - Waiting times compare two clocks: the NATS server's and this host's.
package metrics
