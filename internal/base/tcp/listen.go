package tcp

import (
	"errors"
	"fmt"
	"net"
	"syscall"
)

// Setting describes the configuration setting that an address comes from, for use in error messages.
type Setting struct {
	Name    string // its name in the configuration file, such as "listen.probes_http"
	Without string // the feature that is unavailable if the address is empty
}

// Listen opens a TCP listener on address, which has the form host:port. Its errors explain how to correct the setting.
// The error wraps [ErrInUse] if another process is using the address.
func Listen(address string, setting Setting) (net.Listener, error) {
	l, err := net.Listen("tcp", address)
	switch {
	case err == nil:
		return l, nil
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, fmt.Errorf(`%w: %s. Another agent may be running on this host. Set %s to another address, or to "" to run without %s`, ErrInUse, address, setting.Name, setting.Without)
	case errors.Is(err, syscall.EACCES):
		return nil, fmt.Errorf("ports below 1024 need extra privileges (%w): set %s to another address", err, setting.Name)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return nil, fmt.Errorf("the agent cannot listen on an IP address that does not belong to this machine (%w). To listen on all interfaces, set %s to :PORT", err, setting.Name)
	}
	return nil, fmt.Errorf("the agent cannot listen on the address in %s: %w", setting.Name, err)
}
