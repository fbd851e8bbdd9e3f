package manual

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// givenFramework returns what a page's installation of Celery or Django becomes: the Python of .ci/frameworks goes first on the PATH.
func givenFramework(t *testing.T, extra string) []string {
	t.Helper()
	python := os.Getenv("FRAMEWORKS_PYTHON")
	if python == "" {
		harness.SkipUnlessCI(t, "no Python with Celery and Django 6: export FRAMEWORKS_PYTHON=$(.ci/frameworks)")
	}
	return []string{
		`pip install --no-index --find-links "$DIST" fairlead-bin 'fairlead-client[` + extra + "]'",
		fmt.Sprintf("export PYTHONPATH=$REPOSITORY/clients/python PYTHONDONTWRITEBYTECODE=1 PATH='%s':$PATH", filepath.Dir(python)),
	}
}

// givenSentry checks that both of Sentry's SDKs are there, and returns what a page's Python with that SDK becomes.
func givenSentry(t *testing.T) []string {
	t.Helper()
	python := os.Getenv("FRAMEWORKS_PYTHON")
	if _, err := os.Stat("../../clients/node/node_modules/@sentry/node"); err != nil || python == "" {
		harness.SkipUnlessCI(t, "Sentry is missing: run npm install in clients/node, and export FRAMEWORKS_PYTHON=$(.ci/frameworks)")
	}
	return []string{`"$SENTRY_PYTHON"`, "env PYTHONPATH=$REPOSITORY/clients/python PYTHONDONTWRITEBYTECODE=1 '" + python + "'"}
}

// givenPostgres starts a server, and returns what a page's address of it, and its commands that need psycopg2, become.
func givenPostgres(t *testing.T) []string {
	t.Helper()
	initdb, err := exec.LookPath("initdb")
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); len(found) > 0 {
		initdb = found[0]
	} else if err != nil {
		harness.SkipUnlessCI(t, "PostgreSQL is missing: run .ci/hosts")
	}
	python := ""
	for _, candidate := range []string{"/usr/bin/python3", "python3"} { // the system's packages are not for every python3
		if path, err := exec.LookPath(candidate); err == nil && exec.Command(path, "-c", "import psycopg2").Run() == nil {
			python = path
		}
	}
	if python == "" {
		harness.SkipUnlessCI(t, "no Python has psycopg2: run .ci/hosts")
	}
	dir := harness.TempDir(t)
	var owner *syscall.Credential
	if os.Geteuid() == 0 { // PostgreSQL refuses root
		const nobody = 65534
		owner = &syscall.Credential{Uid: nobody, Gid: nobody}
		if err := os.Chown(dir, nobody, nobody); err != nil {
			t.Fatal(err)
		}
	}
	tool := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(filepath.Dir(initdb), name), args...)
		cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Credential: owner}
		return cmd
	}
	if out, err := tool("initdb", "-D", "data", "-U", "app", "-A", "trust", "--no-sync", "--no-locale", "-E", "UTF8").CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	server := harness.Start(t, "postgres", tool("postgres", "-D", "data", "-k", dir, "-h", "", "-F"))
	t.Cleanup(func() {
		server.Signal(syscall.SIGINT) // a kill would leave its shared memory behind
		server.Wait(harness.Timeout)
	})
	harness.Eventually(t, "PostgreSQL is ready", harness.Timeout, func() bool { return tool("pg_isready", "-h", dir, "-U", "app", "-d", "postgres").Run() == nil })
	return []string{
		"postgresql://localhost/shop", "'postgresql://app@/postgres?host=" + dir + "'",
		"pip install psycopg2-binary", ":",
		"python3 relay.py", python + " relay.py",
	}
}

// isLongPage reports whether a page is left to the long run. The quick run types in only a few pages that need no further tools.
func isLongPage(p *page) bool {
	return !slices.Contains([]string{"README.md", "docs/protocol.md", "docs/configuration.md", "docs/manage.md", "examples/quickstart/README.md"}, p.Name)
}
