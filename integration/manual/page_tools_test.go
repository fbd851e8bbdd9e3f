package manual

import (
	"fmt"
	"os"
	"os/exec"
	"os/user"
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

// givenJava checks that Java is there, and returns what the port of a page's app becomes.
func givenJava(t *testing.T) []string {
	t.Helper()
	if _, err := exec.LookPath("java"); err != nil {
		harness.SkipUnlessCI(t, err.Error())
	}
	port := harness.FreePort(t)
	return []string{"127.0.0.1:8080", fmt.Sprint("127.0.0.1:", port), `"127.0.0.1", 8080`, fmt.Sprint(`"127.0.0.1", `, port)}
}

// givenPHP checks that PHP, php-fpm and nginx are there, and returns what their commands, folders and user become in dir.
func givenPHP(t *testing.T, dir string) []string {
	t.Helper()
	find := func(name string) string { // Debian puts servers outside a user's PATH, and adds the version to php-fpm
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
		found, _ := filepath.Glob("/usr/sbin/" + name + "*")
		if len(found) == 0 {
			harness.SkipUnlessCI(t, name+" is missing: .ci/run prepare installs it")
		}
		return found[0]
	}
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	return []string{
		"php publish.php", find("php") + " publish.php", "(php-fpm ", "(" + find("php-fpm") + " ", "serve nginx ", "serve " + find("nginx") + " ",
		"/srv/app", dir, "/run/php", dir, "www-data", me.Username,
	}
}

// givenPostgres starts a server, and returns what a page's address of it becomes.
func givenPostgres(t *testing.T) []string {
	t.Helper()
	initdb, err := exec.LookPath("initdb")
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); len(found) > 0 {
		initdb = found[0]
	} else if err != nil {
		harness.SkipUnlessCI(t, "PostgreSQL is missing: run .ci/hosts")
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
	// Active Record cannot read a socket's folder from a URL, but every driver reads these variables.
	return []string{"export DATABASE_URL=postgresql://localhost/shop", "export DATABASE_URL=postgresql:///postgres PGUSER=app PGHOST='" + dir + "'"}
}

// givenDrivers checks that each language has its driver for PostgreSQL, and returns what a page's commands that need Python's become.
func givenDrivers(t *testing.T) []string {
	t.Helper()
	needGems(t, "activerecord", "pg")
	python := os.Getenv("FRAMEWORKS_PYTHON")
	if _, err := os.Stat("../../clients/node/node_modules/pg"); err != nil || python == "" {
		harness.SkipUnlessCI(t, "a driver is missing: run npm install in clients/node, and export FRAMEWORKS_PYTHON=$(.ci/frameworks)")
	}
	return []string{"python3 ", "'" + python + "' -B "}
}

// isLongPage reports whether a page is left to the long run. The quick run types in only a few pages that need no further tools.
func isLongPage(p *page) bool {
	return !slices.Contains([]string{"README.md", "docs/protocol.md", "docs/configuration.md", "docs/manage.md", "examples/quickstart/README.md"}, p.Name)
}
