package manual

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// saasInGo builds examples/saas/go, and returns the command that runs it.
func saasInGo(t *testing.T) []string {
	t.Helper()
	source, err := filepath.Abs("../../examples/saas/go")
	built := filepath.Join(t.TempDir(), "saas")
	if err := errors.Join(err, testbinary.Build(source, built)); err != nil {
		t.Fatal(err)
	}
	return []string{built}
}

// saasInTypeScript checks the types of examples/saas/typescript and compiles it, and returns the command that runs it.
func saasInTypeScript(t *testing.T) []string {
	t.Helper()
	client, err := filepath.Abs("../../clients/node")
	tsc, dir := filepath.Join(client, "node_modules/.bin/tsc"), t.TempDir()
	if _, err := os.Stat(tsc); err != nil {
		harness.SkipUnlessCI(t, "TypeScript is missing: run npm install in clients/node")
	}
	source := harness.ReadText(t, "../../examples/saas/typescript/app.ts")
	if err := errors.Join(err, os.WriteFile(dir+"/app.mts", []byte(source), 0o600), os.Mkdir(dir+"/node_modules", 0o700), os.Symlink(client, dir+"/node_modules/fairlead")); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), tsc, "--strict", "--skipLibCheck", "--module", "nodenext",
		"--typeRoots", client+"/node_modules/@types", "--types", "node", "app.mts")
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("tsc: %v\n%s", err, out)
	}
	return []string{"node", dir + "/app.mjs"}
}

func TestTheSaaSExample(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for language, build := range map[string]func(*testing.T) []string{"go": saasInGo, "typescript": saasInTypeScript} {
		t.Run(language, func(t *testing.T) {
			harness.Parallel(t)
			args := []string{"run", "--dev", "--config", "../../examples/saas/fairlead.yaml", "--", "sh", "-c", `echo "started $FAIRLEAD_SOCKET"; exec "$@"`, "sh"}
			app := &harness.WrappedApp{Process: harness.Start(t, language, exec.Command(harness.Fairlead, append(args, build(t)...)...))}
			a := app.Agent()
			lines := func() []string { return strings.Split(strings.TrimSpace(app.Stdout.String()), "\n")[1:] }
			inOrder := []string{"acme: exporting doc-17.pdf", "acme: exported doc-17.pdf", "acme: exporting doc-17.docx", "acme: exported doc-17.docx"}
			want := append([]string{
				"hobby: exporting doc-17.pdf", "hobby: exported doc-17.pdf", "acme: import-1 has ended, and 200 of 200 parts succeeded",
				"acme: webhook for order-1", "acme: receipt for order-1", "acme: audit entry for order-1",
				"hobby: webhook for order-2", "hobby: receipt for order-2", "hobby: audit entry for order-2",
			}, inOrder...)
			withoutReports := func() []string { // the test may run at the hour of a report
				return slices.DeleteFunc(lines(), func(line string) bool { return strings.Contains(line, "daily-report@") })
			}
			harness.Eventually(t, "all jobs have run", 2*harness.Timeout, func() bool { return len(withoutReports()) >= len(want) })

			harness.WantText(t, a.MustRun("schedules", "list", "exports", "--key", "acme"), "0 8 * * *", "Europe/Berlin")
			harness.WantText(t, a.MustRun("schedules", "list", "exports", "--key", "hobby"), "0 18 * * *", "America/New_York")
			for _, queue := range []string{"exports", "webhooks"} {
				harness.WantText(t, a.MustRun("tenant", queue, "acme"), "pro", "of 8 in use")
				harness.WantText(t, a.MustRun("tenant", queue, "hobby"), "default", "of 2 in use")
			}
			a.MustRun("schedules", "set", "exports", "daily-report", "--key", "acme", "--kind", "report", "--every", "1s")
			app.Await("acme: sent daily-report@")
			app.Signal(syscall.SIGTERM)
			harness.Equal(t, "exit code", app.Wait(harness.Timeout), 0)

			harness.Equal(t, "what ran", strings.Join(slices.Sorted(slices.Values(withoutReports())), "\n"), strings.Join(slices.Sorted(slices.Values(want)), "\n"))
			exports := slices.DeleteFunc(lines(), func(line string) bool { return !strings.HasPrefix(line, "acme: export") })
			harness.Equal(t, "the exports of one document", strings.Join(exports, "\n"), strings.Join(inOrder, "\n"))
		})
	}
}
