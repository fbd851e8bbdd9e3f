//go:build long

package behaviour

import (
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// activated returns "fairlead run -- COMMAND" as systemd would start it for a socket. pid is the value of LISTEN_PID, in a shell's words.
func activated(pid string, command ...string) *exec.Cmd {
	script := `exec env LISTEN_PID=` + pid + ` LISTEN_FDS=1 LISTEN_PIDFDID=7 "$0" run --dev --no-dashboard -- "$@"`
	return exec.Command("sh", append([]string{"-c", script, harness.Fairlead}, command...)...)
}

func TestRunCommandPassesOnAnActivatedSocket(t *testing.T) {
	harness.Parallel(t)
	const server = `
import os, socket
mine = os.environ["LISTEN_PID"] == str(os.getpid()) and "LISTEN_PIDFDID" not in os.environ
connection, _ = socket.socket(fileno=3).accept()
connection.send(b"y" if mine else b"n")
connection.recv(1)
`
	for pid, want := range map[string]string{"$$": "y", "$PPID": "n"} {
		path := filepath.Join(harness.TempDir(t), "web.sock")
		listener, err := net.Listen("unix", path)
		harness.Equal(t, "listening", err, nil)
		defer listener.Close()
		file, err := listener.(*net.UnixListener).File()
		harness.Equal(t, "the socket's file", err, nil)
		defer file.Close()
		conn, err := net.Dial("unix", path)
		harness.Equal(t, "connecting", err, nil)
		defer conn.Close()

		cmd := activated(pid, "python3", "-c", server)
		cmd.ExtraFiles = []*os.File{file}
		p := harness.Start(t, "fairlead run", cmd, "TMPDIR="+harness.TempDir(t))
		conn.SetDeadline(time.Now().Add(harness.Timeout))
		got, _ := io.ReadAll(io.LimitReader(conn, 1))
		harness.Equal(t, "whether the server owns a socket for "+pid, string(got), want)
		p.Cmd.Process.Kill()
		_, err = conn.Read(got)
		harness.Equal(t, "the server ends with the agent", err, io.EOF)
	}
}

func TestRunCommandKeepsExitCodesUnderSocketActivation(t *testing.T) {
	harness.Parallel(t)
	for content, want := range map[string]int{"exit 7\n": 7, "\x00": 126, "#!/no/such/shell\n": 127} {
		program := filepath.Join(harness.TempDir(t), "program")
		// Another process writes the file. A fork in a parallel test could otherwise keep it open, and it could not be executed.
		write := exec.Command("sh", "-c", `cat >"$0" && chmod +x "$0"`, program)
		write.Stdin = strings.NewReader(content)
		harness.Equal(t, "writing the program", write.Run(), nil)
		harness.Equal(t, "exit code", harness.Start(t, "fairlead run", activated("$$", program)).Wait(harness.Timeout), want)
	}
}
