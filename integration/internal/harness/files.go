package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// ReadText returns the contents of a file, or fails the test.
func ReadText(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// NewIdentity writes a configuration file into a new folder. The argument nats holds the fields of its nats mapping,
// and rest is appended to the file.
func NewIdentity(t *testing.T, nats, rest string) Identity {
	t.Helper()
	i := Identity{Dir: TempDir(t), Probes: fmt.Sprintf("127.0.0.1:%d", FreePort(t))}
	i.File, i.socket = filepath.Join(i.Dir, "fairlead.yaml"), filepath.Join(i.Dir, "agent.sock")
	i.Write(t, "fairlead.yaml", fmt.Sprintf("nats: {%s}\nlisten: {socket: %s, probes_http: %q, dashboard_http: ''}\nlog: {format: text}\n%s", nats, i.socket, i.Probes, rest))
	return i
}

// WriteConfig writes a configuration file with the NATS URLs and the YAML of s, and returns its path.
func WriteConfig(t *testing.T, s Settings) string {
	t.Helper()
	file := filepath.Join(TempDir(t), "fairlead.yaml")
	if err := os.WriteFile(file, []byte("nats: {url: ["+s.NATS+"]}\n"+s.YAML), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
