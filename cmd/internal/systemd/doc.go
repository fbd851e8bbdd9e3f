// Package systemd notifies the service manager that a service is ready, reloading, stopping or still alive, and of
// its warnings. It implements the protocol of sd_notify(3), which sends datagrams to the socket in NOTIFY_SOCKET.
//
// # Guarantees
//
//   - If NOTIFY_SOCKET is not set, nothing is sent and nothing fails.
//   - A notification blocks for at most a second, and never returns an error. The service keeps working even if the
//     manager does not listen.
//
// # Non-guarantees
//
//   - The package does not pass file descriptors, and does not wait for replies.
package systemd
