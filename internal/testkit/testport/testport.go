// Package testport reserves loopback ports for tests. A port stays reserved while the test stops and restarts its
// server.
package testport

import (
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"testing"
)

// The ports lie below the range from which Linux picks its own, which begins at 32768.
const first, count = 12_000, 20_000

// tried counts the ports that this process has looked at.
var tried atomic.Int64

// Reserve returns a free TCP port. It binds the UDP port with the same number until the test ends, so that other calls
// of Reserve skip the port even while nothing listens on it.
func Reserve(t testing.TB) int {
	t.Helper()
	for range 1000 {
		port := first + int((int64(os.Getpid())*61+tried.Add(1))%count) // each process starts at a different port
		address := "127.0.0.1:" + strconv.Itoa(port)
		claim, err := net.ListenPacket("udp", address)
		if err != nil {
			continue
		}
		if l, err := net.Listen("tcp", address); err == nil {
			l.Close()
			t.Cleanup(func() { _ = claim.Close() })
			return port
		}
		_ = claim.Close()
	}
	t.Fatal("there is no free port")
	return 0
}
