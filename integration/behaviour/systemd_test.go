//go:build long

package behaviour

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// serviceManager is the socket on which systemd hears from a service.
type serviceManager struct {
	t    *testing.T
	path string
	conn *net.UnixConn
}

func newServiceManager(t *testing.T) *serviceManager {
	t.Helper()
	path := filepath.Join(harness.TempDir(t), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &serviceManager{t, path, conn}
}

// awaitMessage returns the next message that begins with a line, passing over signs of life and updates of the warnings.
func (m *serviceManager) awaitMessage(first string) string {
	m.t.Helper()
	buffer := make([]byte, 4096)
	for {
		if err := m.conn.SetReadDeadline(time.Now().Add(harness.Timeout)); err != nil {
			m.t.Fatal(err)
		}
		n, err := m.conn.Read(buffer)
		if err != nil {
			m.t.Fatalf("waiting for %s: %v", first, err)
		}
		said := string(buffer[:n])
		if line, _, _ := strings.Cut(said, "\n"); line == first {
			return said
		} else if line != "WATCHDOG=1" && !strings.HasPrefix(line, "STATUS=") {
			m.t.Fatalf("the agent says %q, want %s", said, first)
		}
	}
}

// The agent tells systemd that it is ready, reloads, lives and stops, as a unit of Type=notify-reload expects.
func TestTheServiceManagerIsTold(t *testing.T) {
	harness.Parallel(t)
	server := harness.StartNATS(t)
	manager := newServiceManager(t)
	dir := harness.TempDir(t)
	a := harness.NewAgent(t, dir, filepath.Join(dir, "agent.sock"))
	file := filepath.Join(dir, "fairlead.yaml")
	write := func(more string) {
		t.Helper()
		text := "agent: {id: a, drain_timeout: 7s}\nnats: {url: " + server.URL + "}\nlisten: {socket: " + a.Socket + ", probes_http: \"\"}\n" + harness.ThreeLevels + more
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("")
	a.Process = harness.Start(t, "agent", exec.Command(harness.Fairlead, "run", "--config", file), "NOTIFY_SOCKET="+manager.path, "WATCHDOG_USEC=300000")
	if said := manager.awaitMessage("READY=1"); !strings.Contains(said, "\nSTATUS=serving 1 queue and 1 capsule") {
		t.Errorf("ready: %q", said)
	}
	if _, err := net.Dial("unix", a.Socket); err != nil {
		t.Errorf("ready, and the socket does not answer: %v", err)
	}
	manager.awaitMessage("WATCHDOG=1")

	reloading := regexp.MustCompile(`^RELOADING=1\nMONOTONIC_USEC=[1-9][0-9]{5,}$`)
	for more, status := range map[string]string{"": "STATUS=serving 1 queue", "nonsense: 1\n": "the new configuration was refused"} {
		write(more)
		a.Signal(syscall.SIGHUP)
		if said := manager.awaitMessage("RELOADING=1"); !reloading.MatchString(said) {
			t.Errorf("reloading: %q", said)
		}
		if said := manager.awaitMessage("READY=1"); !strings.Contains(said, status) {
			t.Errorf("after a reload: %q, want %s", said, status)
		}
	}
	a.Signal(harness.SIGTERM)
	if said := manager.awaitMessage("STOPPING=1"); !strings.Contains(said, "\nEXTEND_TIMEOUT_USEC=27000000\n") {
		t.Errorf("stopping: %q", said)
	}
	if code := a.Wait(harness.Timeout); code != 0 {
		t.Errorf("exit code %d", code)
	}
}
