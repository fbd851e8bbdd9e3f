package harness

import (
	"fmt"
	"os"
	"testing"
)

// OldestNATS returns the binary of the oldest supported server, which NATS_SERVER_OLDEST names. Without it, the test is
// skipped, except in CI.
func OldestNATS(t *testing.T) string {
	t.Helper()
	binary := os.Getenv("NATS_SERVER_OLDEST")
	if binary == "" {
		SkipUnlessCI(t, "NATS_SERVER_OLDEST names no server")
	}
	return binary
}

// OnEachServer runs test in two parallel subtests: on the oldest supported server, and on the newest one.
func OnEachServer(t *testing.T, test func(*testing.T, *NATSServer)) {
	for name, binary := range map[string]func(*testing.T) string{"oldest": OldestNATS, "newest": func(*testing.T) string { return NATSBinary }} {
		t.Run(name, func(t *testing.T) {
			Parallel(t)
			s := &NATSServer{T: t, Port: FreePort(t), Dir: TempDir(t), Binary: binary(t)}
			s.URL = fmt.Sprintf("nats://127.0.0.1:%d", s.Port)
			s.Start()
			test(t, s)
		})
	}
}
