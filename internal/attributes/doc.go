// Package attributes converts a job's [api.Attributes] to and from headers and JSON.
//
// Each attribute has one header, which is the same on the socket and in the stream. The agent, the Go client and its
// fake all use the table in this package, so a new attribute needs no code in them. Stored headers travel with a job
// when it is delayed, becomes a dead letter or is retried.
//
// To add an attribute, add a field to [api.Attributes], a row to the table, and a row to
// TestEveryViewShowsEveryAttribute in package agent.
//
// # Guarantees
//
//   - Every view of a job shows the attributes that its publisher set.
//   - A job without attributes costs no allocation, and no byte in a header or in JSON.
//
// # Non-guarantees
//
//   - An agent that predates an attribute refuses it in a publish. It also leaves it out of the views, history entries
//     and journal records that it writes. An attribute that affects scheduling therefore needs a journal feature.
//   - A job with attributes takes slower paths: it is encoded with encoding/json, and a lookup reads its message.
package attributes
