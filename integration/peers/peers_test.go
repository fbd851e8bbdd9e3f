package peers

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// runPeers runs one round of the script run, which needs the given programs, and returns its output.
func runPeers(t *testing.T, programs []string, args ...string) string {
	t.Helper()
	longtest.Only(t) // it installs libraries and starts real programs
	missing := func(program string) bool {
		_, err := exec.LookPath(program)
		return err != nil
	}
	if slices.ContainsFunc(programs, missing) || os.Getenv("FRAMEWORKS_PYTHON") == "" {
		why := "it needs " + strings.Join(programs, ", ") + ", and a Python with Celery: export FRAMEWORKS_PYTHON=$(.ci/frameworks)"
		if os.Getenv("CI") != "" {
			t.Fatal(why)
		}
		t.Skip(why)
	}
	folder, err := os.MkdirTemp("/tmp", "fl") // t.TempDir is too long for the path of a socket
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	cmd := exec.CommandContext(t.Context(), "./run", append(args, "--rounds", "1", "--folder", folder)...)
	cmd.Stderr = &log
	out, err := testbinary.Adopt(cmd).Output()
	if err := os.Remove(folder); err != nil {
		t.Errorf("something is left behind: %v", err)
	}
	if err != nil {
		t.Fatalf("%v\n%s%s", err, out, &log)
	}
	return string(out)
}

func TestTheTableHasEveryCaseOnBothSides(t *testing.T) {
	out := runPeers(t, []string{"npm"}, "--jobs", "200")
	withFigures := regexp.MustCompile(`(?m)^\| (.*) \| [1-9][\d,]* \| [1-9][\d,]* \| \d+\.\d\d \(.*\) \|$`)
	var got []string
	for _, row := range withFigures.FindAllStringSubmatch(out, -1) {
		got = append(got, row[1])
	}
	want := []string{
		"Node | BullMQ | publish one after another | no sync | 50",
		"Node | BullMQ | publish in batches of 1,000 | no sync | 150",
		"Node | BullMQ | work, 10 handlers | no sync | 200",
		"Node | BullMQ | publish one after another | disk | 50",
		"Node | BullMQ | publish in batches of 1,000 | disk | 150",
		"Node | BullMQ | work, 10 handlers | disk | 200",
		"Python | Celery | `delay()` one after another | no sync | 20",
		"Python | Celery | work, 4 processes | no sync | 20",
		"Python | Celery | `delay()` one after another | disk | 20",
		"Python | Celery | work, 4 processes | disk | 20",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the rows with figures are\n%s\nwant\n%s\nin\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"), out)
	}
	for _, setting := range []string{"sync_interval: always", "appendfsync always"} {
		if !strings.Contains(out, setting) {
			t.Errorf("the output does not name %s:\n%s", setting, out)
		}
	}
}
