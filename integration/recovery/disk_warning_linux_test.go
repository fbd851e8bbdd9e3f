//go:build long

package recovery

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// leave takes all free space but the given MiB, until free is called. The agent warns below 32 MiB of a smallDisk, and
// refuses jobs below 16 MiB.
func (d *smallDisk) leave(mib int64) (free func()) {
	d.t.Helper()
	f, err := os.CreateTemp(d.path, "filler")
	if err == nil {
		defer f.Close()
		err = syscall.Fallocate(int(f.Fd()), 0, 0, d.free()-mib<<20)
	}
	if err != nil {
		d.t.Fatal(err)
	}
	return func() { os.Remove(f.Name()) }
}

// free returns the free bytes.
func (d *smallDisk) free() int64 {
	d.t.Helper()
	var fs syscall.Statfs_t
	if err := syscall.Statfs(d.path, &fs); err != nil {
		d.t.Fatal(err)
	}
	return int64(fs.Bavail) * fs.Frsize
}

// awaitServiceStatus reads the notifications for systemd until one sets a status that wanted accepts.
func awaitServiceStatus(t *testing.T, manager net.Conn, wanted func(status string) bool) {
	t.Helper()
	manager.SetReadDeadline(time.Now().Add(harness.Timeout))
	for buffer := make([]byte, 4096); ; {
		n, err := manager.Read(buffer)
		if err != nil {
			t.Fatalf("systemd does not get the status: %v", err)
		}
		if _, status, found := strings.Cut(string(buffer[:n]), "STATUS="); found && wanted(status) {
			return
		}
	}
}

func TestAShortDiskIsReportedBeforeJobsAreRefused(t *testing.T) {
	harness.Parallel(t)
	d, notify := newSmallDisk(t), filepath.Join(harness.TempDir(t), "notify")
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: notify, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	d.settings.Env = []string{"NOTIFY_SOCKET=" + notify, "WATCHDOG_USEC=900000"}
	a, free := harness.StartAgent(t, d.settings), d.leave(24)

	const warning = "New jobs will be refused below 16 MiB"
	awaitServiceStatus(t, manager, func(status string) bool {
		return strings.HasPrefix(status, "serving 1 queue") && strings.Contains(status, warning)
	})
	harness.Eventually(t, "the log warns", harness.Timeout, func() bool { return strings.Contains(a.Stderr.String(), warning) })
	_, stderr, code := harness.Command(t, a, "status", "--fail-on-warning")
	harness.Equal(t, "the exit code with the flag", code, 1)
	harness.WantText(t, stderr, warning)
	a.MustRun("status")
	a.Publish("q", "still accepted")

	free()
	awaitServiceStatus(t, manager, func(status string) bool { return !strings.Contains(status, warning) })
}
