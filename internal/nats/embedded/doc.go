// Package embedded runs a JetStream server inside the agent's process, so that the agent needs no separate NATS server.
// It also provides an in-memory connection to that server.
//
// Each [Server] uses one store folder. Listening for other NATS clients is optional. The agent itself always connects
// through [Server.InProcessConn], by passing the Server to nats.InProcessServer.
//
//	nats.go ──write──> buffer ──writeLoop──> server
//	        <──────────────read─────────────
//
// # Guarantees
//
//   - Only one server writes to a store. The kernel holds a lock on the store's folder, and releases it however the
//     process ends.
//   - The bytes written to a connection reach the server in order. A write blocks while it would grow a non-empty
//     buffer beyond 4 MiB.
//   - [Server.Stop] waits until the server has stopped or is stuck, and can be called twice.
//   - The streams' sizes may add up to more than the disk has. The server measures the free space instead, and refuses
//     messages before they fill the disk. [Server.Shortage] tells the agent to refuse new jobs earlier.
//   - After a failed write, the server restarts within a minute of the disk working again. Its clients reconnect.
//   - [Server.OnStuck] reports a deadlock within half a minute, unless other streams keep the server busy all the time.
//     A server that is working, however slowly, has ten minutes to answer, and any time to start.
//
// # Non-guarantees
//
//   - A successful write was only buffered, and is lost if the connection breaks, as over TCP. A later write returns
//     the error.
//   - An acknowledged message may reach the disk only after the sync interval, unless the server is set to sync every
//     write.
//   - A restart loses the streams that are stored in memory.
package embedded
