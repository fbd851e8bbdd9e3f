// Package chart renders the Helm chart in deploy/chart as helm install does, for the tests of what comes out.
package chart

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// root is the repository's, seen from a package beside this one.
const root = "../../.."

// Folder is the chart's folder.
const Folder = root + "/deploy/chart"

// findHelm returns the path of Helm, which it installs at the first call.
var findHelm = sync.OnceValues(func() (string, error) {
	cmd := exec.Command(root+"/.ci/tool", "helm")
	cmd.Stderr = os.Stderr
	path, err := cmd.Output()
	return strings.TrimSpace(string(path)), err
})

// Render returns the objects that the chart in a folder makes, in the order in which Helm installs them. Each part of values is laid
// over the ones before. The release is orders, in the namespace shop.
func Render(t *testing.T, folder string, values ...string) (objects []string) {
	t.Helper()
	return RenderAs(t, folder, "orders", values...)
}

// RenderAs is Render for a release of another name.
func RenderAs(t *testing.T, folder, release string, values ...string) (objects []string) {
	t.Helper()
	helm, err := findHelm()
	if err != nil {
		t.Fatalf("installing Helm: %v", err)
	}
	cmd := exec.CommandContext(t.Context(), helm, "template", release, folder, "--namespace", "shop", "--kube-version", "1.38.0")
	dir := t.TempDir()
	for i, text := range values {
		file := filepath.Join(dir, fmt.Sprint(i, ".yaml"))
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd.Args = append(cmd.Args, "--values", file)
	}
	var complaints strings.Builder
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("helm template: %v\n%s", err, &complaints)
	}
	for object := range strings.SplitSeq("\n"+string(out), "\n---\n") {
		if strings.TrimSpace(object) != "" {
			objects = append(objects, object)
		}
	}
	return objects
}

// OnThePage returns the blocks of docs/kubernetes.md that begin with a comment, which says what file they are.
func OnThePage(t *testing.T, comment string) (blocks []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "docs/kubernetes.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile("(?s)```yaml\n(# "+regexp.QuoteMeta(comment)+"\n.*?)```").FindAllStringSubmatch(string(text), -1) {
		blocks = append(blocks, m[1])
	}
	if len(blocks) == 0 {
		t.Fatalf("docs/kubernetes.md has no %s", comment)
	}
	return blocks
}

// Everything returns all values on the page together, and what it mentions in passing.
func Everything(t *testing.T) []string {
	t.Helper()
	return slices.Concat(OnThePage(t, "values.yaml"), OnThePage(t, "values.yaml, in addition"), []string{"monitoring: {podMonitor: true, rules: true, dashboard: true, labels: {release: prometheus}}"})
}
