//go:build long

package behaviour

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestInitSyncsItsFileAndItsFolder(t *testing.T) {
	harness.NeedStrace(t)
	dir := harness.TempDir(t)
	file, trace := filepath.Join(dir, "fairlead.yaml"), filepath.Join(dir, "trace")
	if out, err := exec.CommandContext(t.Context(), "strace", "-f", "-y", "-o", trace, "-e", "trace=fsync", harness.Fairlead, "init", "--config", file).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	harness.WantMentions(t, "the syncs", harness.ReadText(t, trace), "<"+file+">", "<"+dir+">")
}
