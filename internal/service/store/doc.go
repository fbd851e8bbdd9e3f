// Package store looks after the folder in which an embedded NATS server keeps its data. It finds the folder, checks who
// owns and uses it, and watches its disk. For a backup, it opens a socket to the running server, and estimates the room.
//
// # Guarantees
//
//   - A [Folder] is an absolute path whenever this process can use one, so an error shows which store is meant.
//   - A check that refuses a store leaves the store's data as it was.
//   - Jobs never depend on the [Socket], or on the address that an agent records.
//
// # Non-guarantees
//
//   - The checks take no lock. The server's own lock decides between two processes that start at the same time.
package store
