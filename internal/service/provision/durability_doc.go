// This file tells operators which data of each queue a power cut can lose.
//
// # Guarantees
//
//   - A report describes the stream and not the queue's definition, because an operator may have created or changed the
//     stream.
//
// # Non-guarantees
//
//   - A measurement shows only one server, so the risk of a cluster is reported as unknown unless that server fails it.

package provision
