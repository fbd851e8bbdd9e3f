package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// PermissionsOf returns what "fairlead permissions" prints for the configuration yaml.
func PermissionsOf(t *testing.T, yaml string, flags ...string) string {
	t.Helper()
	dir := TempDir(t)
	file := filepath.Join(dir, "fairlead.yaml")
	if err := os.WriteFile(file, []byte("nats: {url: nats://127.0.0.1}\n"+yaml), 0o600); err != nil {
		t.Fatal(err)
	}
	text, stderr, code := Command(t, nil, append([]string{"permissions", "--config", file}, flags...)...)
	if code != 0 {
		t.Fatalf("permissions: exit code %d, %s", code, stderr)
	}
	return text
}

// A Permission is one subject that "fairlead permissions" prints, with its direction (publish or subscribe) and its
// reason.
type Permission struct{ Direction, Subject, Why string }

var permissionLine = regexp.MustCompile(`^ +"([^"]+)" +# (.*)$`)

// ParsePermissions returns the permissions in the output of "fairlead permissions".
func ParsePermissions(text string) (list []Permission) {
	direction := "publish"
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\n")
		if strings.HasPrefix(line, "  subscribe:") {
			direction = "subscribe"
		}
		if m := permissionLine.FindStringSubmatch(line); m != nil {
			list = append(list, Permission{direction, m[1], m[2]})
		}
	}
	return list
}

// FormatSubjects returns the subjects of one direction as a list for a NATS server's configuration file.
func FormatSubjects(direction string, all []Permission) string {
	var list []string
	for _, p := range all {
		if p.Direction == direction {
			list = append(list, fmt.Sprintf("%q", p.Subject))
		}
	}
	return "[" + strings.Join(list, ", ") + "]"
}
