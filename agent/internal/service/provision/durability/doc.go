// Package durability tells operators which data of each queue a power cut can lose.
//
// # Guarantees
//
//   - A report describes the stream and not the queue's definition, because an operator may have created or changed the
//     stream.
//
// # Non-guarantees
//
//   - An agent cannot see the sync_interval of an external server, so that risk is reported as unknown.
package durability
