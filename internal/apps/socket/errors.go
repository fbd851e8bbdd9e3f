package socket

import "errors"

var (
	// ErrAlreadyRunning is returned by Listen when another process owns the socket. Nothing was changed.
	ErrAlreadyRunning = errors.New("another process is already running on this socket path: stop that process, or use another path")

	// ErrNotASocket is returned by Listen when the path exists but is not a socket. Nothing was changed.
	ErrNotASocket = errors.New("the path exists and is not a socket: remove the file, or use another path")

	// ErrPathTooLong is returned by Listen for a path that the kernel cannot bind.
	ErrPathTooLong = errors.New("the socket's path has more than 107 bytes: use a shorter path")
)
