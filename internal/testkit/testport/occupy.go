package testport

import (
	"net"
	"testing"
	"time"
)

// Occupy keeps a fixed TCP address in use until the test ends. If the address is taken, Occupy retries, because another
// package's test may release it at any moment. After ten seconds it assumes that a long-lived process holds the
// address, and returns.
func Occupy(t testing.TB, address string) {
	t.Helper()
	for end := time.Now().Add(10 * time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if l, err := net.Listen("tcp", address); err == nil {
			t.Cleanup(func() { l.Close() })
			return
		}
	}
}
