package broker

import (
	"math/rand/v2"
	"net"
	"time"
)

// stallDialer implements nats.CustomDialer. Use it with nats.SkipHostLookup, or else each of a host's addresses gets the
// whole timeout.
type stallDialer struct {
	// Timeout limits the time for connecting to one host. The host's addresses share it equally.
	Timeout time.Duration
}

// Dial connects to address, which is HOST:PORT. It tries the host's addresses in random order, as nats.go would, so
// that agents spread over the servers behind one name.
func (d stallDialer) Dial(network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	hosts, _ := net.LookupHost(host)
	if len(hosts) == 0 {
		hosts = []string{host} // the dial reports what is wrong with the name
	}
	for _, i := range rand.Perm(len(hosts)) {
		var inner net.Conn
		inner, err = net.DialTimeout(network, net.JoinHostPort(hosts[i], port), d.Timeout/time.Duration(len(hosts)))
		if err == nil {
			return &stallConn{Conn: inner}, nil
		}
	}
	return nil, err
}
