package harness

import (
	"fmt"
	"os"
	"testing"
)

// OldestNATS returns the binary of the oldest supported server.
func OldestNATS(t *testing.T) string {
	t.Helper()
	binary := os.Getenv("NATS_SERVER_OLDEST")
	if binary == "" {
		SkipUnlessCI(t, "NATS_SERVER_OLDEST names no server")
	}
	return binary
}

// OnEachServer runs a test on the oldest supported server and on the newest one.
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
