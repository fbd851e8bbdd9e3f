// Package deadletters keeps the messages of a queue that were given up, each as it was stored, with why, when and after how many attempts
// beside it.
//
//	queue ──given up──> FL_DEAD_<queue> ──retried──> queue
//	                                    ──dropped, purged, too old──> gone
//
// A dead letter is known by the sequence that its message had in the queue.
//
// # Guarantees
//
//   - A message has one dead letter, however often it is stored: [Letters.Store] can be repeated when its outcome is unknown.
//   - A dead letter is taken out only after its copy was stored in the queue. Two that try the same one again store one copy.
//   - Key, headers and payload stay as they were published.
//
// # Non-guarantees
//
//   - A retry that was cut off and is repeated after the queue's dedup window stores a second copy.
//   - A message that leaves no room for an id under the server's max_payload can be stored twice by two agents at the same moment.
package deadletters
