package embedded

import (
	"go/build"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Only NATS's log tells of these failures, so an upgrade of NATS must not reword them unnoticed.
func TestTheLogLinesThatStopWritesAreThoseOfNATS(t *testing.T) {
	nats, err := build.Import("github.com/nats-io/nats-server/v2/server", ".", build.FindOnly)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ file, format, line string }{
		{"filestore.go", "Critical write error: %v", "Filestore [FL_Q_q] Critical write error: no space left on device"},
		{"stream.go", "JetStream stream '%s > %s' critical write error: %v", "JetStream stream '$G > FL_Q_q' critical write error: input/output error"},
		{"stream.go", "JetStream out of space, will be DISABLED", "JetStream out of space, will be DISABLED"},
		{"jetstream.go", "JetStream out of %s resources, will be DISABLED", "JetStream out of File resources, will be DISABLED"},
		{"jetstream.go", "Error recreating stream %q: %v", `  Error recreating stream "FL_Q_q": write meta.inf: no space left on device`},
	} {
		source, err := os.ReadFile(filepath.Join(nats.Dir, c.file))
		if err != nil || !strings.Contains(string(source), c.format) {
			t.Errorf("%s of nats-server no longer logs %q (%v)", c.file, c.format, err)
		}
		if !stopsWrites(c.line) {
			t.Errorf("the server would not restart after %q", c.line)
		}
	}
	if line := `  Error recreating stream "FL_Q_q": invalid subject`; stopsWrites(line) {
		t.Errorf("a restart cannot cure %q", line)
	}
}
