// Package demo demonstrates Fairlead's scheduling. It publishes a backlog through an agent's socket, pulls the jobs,
// and prints the order in which they arrived.
//
// [Tour] mixes three tenants on three priority levels. [Weights] runs two tenants with given weights on one level, and
// checks that every window of consecutive deliveries has exactly their ratio. [Time] compares sharing by turns with
// sharing by worker time.
//
// # Guarantees
//
//   - All printed results are measured. The order is that of the agent's responses, and the shares are counted from it.
//   - Jobs are acknowledged, so Tour and Weights leave their queue as they found it.
//
// # Non-guarantees
//
//   - The queue must be empty, and have three levels and fair share. No other program may use it during a demo.
package demo
