package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// release080 is the last commit whose packages had a configuration file, which named an external NATS.
const release080 = "340faac2"

// The Debian package under a real systemd: it makes its user, starts nothing by itself, does not go on trying with a file that is
// wrong, works with one that is right, keeps seven backups, is upgraded while it works, and goes without a trace but for what was written.
func TestTheDebianPackage(t *testing.T) {
	underSystemd(t, hostFiles(t), "sh -eux package.sh")
}

func TestThePageForOneHost(t *testing.T) {
	underSystemd(t, hostFiles(t), "sh -eux page.sh")
}

// These packages have the files and scripts of 0.8.0 around today's binary, which spares a second release build. TestOnAnEmulatedHost
// upgrades from the real package.
func TestAnUpgradeKeepsTheExternalNATS(t *testing.T) {
	for format, tool := range map[string]string{"deb": "dpkg-deb", "rpm": "rpmbuild"} {
		t.Run(format, func(t *testing.T) {
			if _, err := exec.LookPath(tool); err != nil && os.Getenv("CI") != "true" {
				t.Skip(err)
			}
			files := hostFiles(t)
			addExternalNATS(t, files)
			mustRun(t, "", "cp", built(t, "fairlead-*.rpm"), files)
			old := t.TempDir()
			mustRun(t, repository, "git", "archive", "--output", old+"/files.tar", release080+":deploy/systemd")
			mustRun(t, old, "sh", "-eu", files+"/old_package.sh", format, built(t, "fairlead_*_linux_*.tar.gz"), files+"/old."+format)
			underSystemd(t, files, "sh -eux upgrade.sh "+format)
		})
	}
}

// pageBlock matches the blocks of a page that a reader types, and the hidden blocks that check what they did.
var pageBlock = regexp.MustCompile("(?ms)^(?:```sh|<!-- doc: run)\n(.*?)^(?:```|-->)$")

// hostFiles returns a new folder with the Debian package, the scripts of testdata, and the blocks of docs/one-host.md as page.sh.
func hostFiles(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	mustRun(t, "", "sh", "-c", `cp testdata/*.sh "$@"`, "sh", built(t, "fairlead_*.deb"), dir)
	page, err := os.ReadFile(filepath.Join(repository, "docs/one-host.md"))
	if err != nil {
		t.Fatal(err)
	}
	script := ". ./prelude.sh\n"
	for _, block := range pageBlock.FindAllStringSubmatch(string(page), -1) {
		script += block[1]
	}
	if !strings.Contains(script, "dpkg -i") {
		t.Fatalf("the page does not install the package:\n%s", script)
	}
	if err := os.WriteFile(filepath.Join(dir, "page.sh"), []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// addExternalNATS adds to a folder what upgrade.sh needs to run a NATS server that requires credentials.
func addExternalNATS(t *testing.T, dir string) {
	t.Helper()
	// Unlike go build, go run caches the linked program.
	mustRun(t, repository, "go", "run", "-exec", `sh -c 'cp "$0" "$1"'`, "github.com/nats-io/nats-server/v2", dir+"/nats-server")
	mustRun(t, repository, "go", "run", "deploy/check/release/testdata/operator.go", dir) // the main module has the libraries
	mustRun(t, repository, "cp", "deploy/systemd/nats.conf", dir)
}

// underSystemd runs a command as root under a real systemd, in a copy of the folder files. Do not call it from parallel tests,
// because two systemds would share their control groups.
func underSystemd(t *testing.T, files, command string) {
	t.Helper()
	if _, err := exec.LookPath("systemctl"); err != nil {
		if os.Getenv("CI") == "true" {
			t.Fatal(err)
		}
		t.Skip("there is no systemd here")
	}
	out := t.TempDir()
	script(t, "systemd.sh", files, command, out)
	said, err := os.ReadFile(out + "/said")
	if err != nil {
		t.Fatal(err)
	}
	if result, err := os.ReadFile(out + "/result"); err != nil || string(result) != "as it should be\n" {
		t.Errorf("%s%v\n%s", result, err, said)
	}
}

// mustRun runs a program in dir to its end.
func mustRun(t *testing.T, dir, name string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
}
