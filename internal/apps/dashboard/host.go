package dashboard

import (
	"net"
	"net/netip"
	"strings"
)

// allowedHosts decides which Host headers the dashboard accepts, to prevent DNS rebinding. A foreign page can point its
// own domain name at a loopback address, and would then have the same origin as the dashboard. The browser still sends
// that foreign name as the Host, so the request can be rejected.
type allowedHosts struct {
	configured string // the host of the configured address, in lower case; may be empty
	anyAddress bool   // the server listens on all interfaces, so any IP address is accepted
}

func newAllowedHosts(address string) allowedHosts {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return allowedHosts{}
	}
	ip, err := netip.ParseAddr(host)
	if host == "" || err == nil && ip.IsUnspecified() {
		return allowedHosts{anyAddress: true}
	}
	return allowedHosts{configured: normalizeHost(host)}
}

// allows reports whether host, a request's Host header, is acceptable. Loopback addresses, localhost and the configured
// host always are. It ignores the port, which differs behind a port-forward.
func (h allowedHosts) allows(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = normalizeHost(strings.TrimSuffix(strings.TrimPrefix(host, "["), "]"))
	switch {
	case host == "":
		return false
	case host == h.configured, host == "localhost", strings.HasSuffix(host, ".localhost"):
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && (ip.Unmap().IsLoopback() || h.anyAddress)
}

func normalizeHost(host string) string { return strings.TrimSuffix(strings.ToLower(host), ".") }
