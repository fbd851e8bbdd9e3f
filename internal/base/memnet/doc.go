// Package memnet provides in-memory connections for tests in virtual time, and for the agent's own relay.
//
// In a testing/synctest bubble, time stands still while a goroutine waits on a real socket. It advances while one waits on these
// connections. Unlike those of net.Pipe, they have a buffer, so a write does not wait for the peer to read.
//
// # Guarantees
//
//   - A write blocks only while the buffer is full.
//   - After one end closes, the other reads what was buffered and then io.EOF. Its writes fail with EPIPE.
//   - An expired deadline fails a read or write with os.ErrDeadlineExceeded, also one that is already blocked.
//   - Dialing a closed listener fails with ECONNREFUSED.
//
// # Non-guarantees
//
//   - There is no latency, file descriptor or peer credential.
//   - Concurrent writes that exceed the buffer can interleave.
package memnet
