package client

import (
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/fairlead/fairlead/internal/base/activefakes"
	"github.com/fairlead/fairlead/internal/base/devagent"
)

// DefaultSocket is the path at which an agent listens by default.
const DefaultSocket = "/run/fairlead/agent.sock"

// maxSocketPath is the longest socket path that the kernel accepts. sun_path has 108 bytes, including the terminating
// zero.
const maxSocketPath = 107

// ParseSocket extracts the socket path from an address in the format of FAIRLEAD_SOCKET: unix:///path, unix:path or a
// plain path. For an invalid address, it returns an error that wraps ErrNotSocket.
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

// Socket returns the path of the agent's socket. A client that was created without a path uses DefaultSocket if that
// exists, and otherwise the socket of this user's "fairlead run --dev". Once the client has found DefaultSocket, it
// keeps using it, so that it does not switch to a dev agent while the real agent restarts.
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

// NewFromEnvironment returns a client for the agent at FAIRLEAD_SOCKET. If the variable is empty, the client looks for
// the agent as [Client.Socket] describes. Like New, it does not connect. If the address is invalid, the error wraps
// ErrNotSocket.
func NewFromEnvironment() (*Client, error) {
	path, err := socketFromEnvironment()
	if err != nil {
		return nil, err
	}
	return New(path), nil
}

// socketFromEnvironment returns the path in FAIRLEAD_SOCKET, or "" if the variable is empty. In a test, the socket of
// a fake agent takes its place.
func socketFromEnvironment() (path string, err error) {
	address := os.Getenv("FAIRLEAD_SOCKET")
	if address != "" {
		if path, err = ParseSocket(address); err != nil {
			return "", err
		}
	}
	return activefakes.Resolve(address, path)
}

// sharedClients caches one *Client per socket path for the package-level functions, such as Publish and Work.
var sharedClients sync.Map

// sharedClient returns the cached client for the agent at FAIRLEAD_SOCKET, and creates it on first use.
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
