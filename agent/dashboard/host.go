package dashboard

import (
	"net"
	"net/netip"
	"strings"
)

// allowedHosts are the names that a browser may have asked for. A page of somebody else can make its own name lead to a loopback
// address, and would be of the same origin as what answers there; but the name stays its own, and browsers send it along.
type allowedHosts struct {
	configured string // of the address in the file, in lower case; "" is none
	anyAddress bool   // the file says all addresses: then each one may be asked for, but no name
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

// allows reports whether a request's Host is one of them. It ignores the port, which differs behind a port-forward.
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
