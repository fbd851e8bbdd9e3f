package client

import (
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/fairlead/fairlead/internal/devagent"
)

// DefaultSocket is where an agent listens when nothing else was said.
const DefaultSocket = "/run/fairlead/agent.sock"

// maxSocketPath is what the kernel takes: sun_path has 108 bytes, the last of them a zero.
const maxSocketPath = 107

// ParseSocket returns the path in an address as FAIRLEAD_SOCKET has it: unix:///path, unix:path or just a path.
// The error is ErrNotSocket.
func ParseSocket(address string) (string, error) {
	path := address
	if rest, ok := strings.CutPrefix(address, "unix:"); ok {
		path = rest
		if host, ok := strings.CutPrefix(rest, "//"); ok {
			if !strings.HasPrefix(host, "/") {
				return "", fmt.Errorf("client: %q: %w: write unix:///path, with three slashes", address, ErrNotSocket)
			}
			path = host
		}
	} else if scheme, _, ok := strings.Cut(address, "://"); ok {
		return "", fmt.Errorf("client: %q: %w: %s:// is not supported, write unix:///path", address, ErrNotSocket, scheme)
	}
	switch {
	case path == "":
		return "", fmt.Errorf("client: %q: %w: it has no path", address, ErrNotSocket)
	case strings.ContainsRune(path, 0):
		return "", fmt.Errorf("client: %q: %w: it has a NUL byte", address, ErrNotSocket)
	case len(path) > maxSocketPath:
		return "", fmt.Errorf("client: %q: %w: its path has %d bytes, but the limit is %d", address, ErrNotSocket, len(path), maxSocketPath)
	}
	return path, nil
}

// Socket returns the path of the agent's socket. For a client without a path it is DefaultSocket if that exists, and else the socket of
// this user's "fairlead run --dev". A client that has seen DefaultSocket stays with it, so that it does not drift to a dev agent while
// the real one restarts.
func (c *Client) Socket() string {
	if c.socket != "" {
		return c.socket
	}
	if _, err := os.Stat(DefaultSocket); err == nil || c.seenDefault.Load() {
		c.seenDefault.Store(true)
		return DefaultSocket
	}
	if path, ok := devagent.Find(); ok {
		return path
	}
	return DefaultSocket
}

// NewFromEnvironment returns a client of the agent that FAIRLEAD_SOCKET names. If the variable is empty, the client looks for the
// agent as [Client.Socket] describes. Like New, it does not connect. The error is ErrNotSocket.
func NewFromEnvironment() (*Client, error) {
	path, err := socketFromEnvironment()
	if err != nil {
		return nil, err
	}
	return New(path), nil
}

// socketFromEnvironment returns the path in FAIRLEAD_SOCKET, or "" if the variable is empty.
func socketFromEnvironment() (string, error) {
	address := os.Getenv("FAIRLEAD_SOCKET")
	if address == "" {
		return "", nil
	}
	return ParseSocket(address)
}

// sharedClients are those of the functions Publish and Work, by path.
var sharedClients sync.Map

// sharedClient returns the client of the agent that FAIRLEAD_SOCKET names.
func sharedClient() (*Client, error) {
	path, err := socketFromEnvironment()
	if err != nil {
		return nil, err
	}
	c, ok := sharedClients.Load(path)
	if !ok {
		c, _ = sharedClients.LoadOrStore(path, New(path))
	}
	return c.(*Client), nil
}
