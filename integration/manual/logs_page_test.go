package manual

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// Operators search the log reference for what they see, so each message that it quotes must exist in the source.
func TestTheLogReferenceQuotesRealMessages(t *testing.T) {
	harness.Parallel(t)
	text, err := os.ReadFile("../../docs/logs.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile("(?m)^\\| `([^|]+)` \\|").FindAllStringSubmatch(string(text), -1)
	if len(rows) == 0 {
		t.Fatal("the page quotes no message")
	}
	source := productSource(t, "../../agent") + productSource(t, "../../cmd") + productSource(t, "../../internal")
	for _, row := range rows {
		for message := range strings.SplitSeq(row[1], "`, `") {
			if !strings.Contains(source, message) {
				t.Errorf("docs/logs.md quotes %q, which is not in the source", message)
			}
		}
	}
}

// productSource concatenates the Go files under root, except tests.
func productSource(t *testing.T, root string) string {
	t.Helper()
	var source strings.Builder
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		source.Write(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return source.String()
}
