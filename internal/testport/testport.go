// Package testport gives tests loopback ports that stay theirs while a server is stopped and started again.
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

// Reserve returns a free TCP port. Until the test ends it holds the UDP port with the same number, which keeps the tests of other
// packages away while nothing listens.
func Reserve(t testing.TB) int {
	t.Helper()
	for range 1000 {
		port := first + int((int64(os.Getpid())*61+tried.Add(1))%count) // each process begins elsewhere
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
