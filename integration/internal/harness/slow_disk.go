package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// StartSlowDisk runs a server that syncs after every write, and whose syncs take 7 ms. It answers a burst of publishes only after
// all of their syncs. It is always a stock server, because agents send no atomic batches to one that shares its syncs.
func StartSlowDisk(t *testing.T, settings ...string) *NATSServer {
	t.Helper()
	binary, err := stockServer()
	if err != nil {
		t.Fatal(err)
	}
	return startWithSlowSyncs(t, binary, 7*time.Millisecond, settings)
}

// NeedStrace skips the test if strace does not work here. In CI it fails the test instead.
func NeedStrace(t *testing.T) {
	t.Helper()
	if out, err := exec.Command("strace", "-o", os.DevNull, "true").CombinedOutput(); err != nil {
		SkipUnlessCI(t, fmt.Sprintf("strace does not work here: %v %s", err, out))
	}
}

// StartDiskWithSyncsOf starts a server that syncs after every write, and uses strace to delay each fsync by sync. The
// settings are added to its jetstream block.
func StartDiskWithSyncsOf(t *testing.T, sync time.Duration, settings ...string) *NATSServer {
	t.Helper()
	return startWithSlowSyncs(t, NATSBinary, sync, settings)
}

func startWithSlowSyncs(t *testing.T, binary string, sync time.Duration, settings []string) *NATSServer {
	t.Helper()
	NeedStrace(t)
	file := filepath.Join(TempDir(t), "nats.conf")
	if err := os.WriteFile(file, []byte("jetstream {sync_interval: always\n"+strings.Join(settings, "\n")+"}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := &NATSServer{T: t, Port: FreePort(t), Dir: TempDir(t), Binary: "strace", Flags: []string{
		"-D", "-f", "--seccomp-bpf", "-o", os.DevNull, "-e", "trace=fsync", "-e", fmt.Sprint("inject=fsync:delay_enter=", sync.Microseconds()), binary, "-c", file,
	}} // with -D the server is the child, so that it ends with the test
	s.URL = fmt.Sprintf("nats://127.0.0.1:%d", s.Port)
	s.Start()
	return s
}
