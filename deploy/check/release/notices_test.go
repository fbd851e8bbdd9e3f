package release

import (
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const notices = "THIRD_PARTY_NOTICES.txt"

func TestTheNoticesCoverTheBinary(t *testing.T) {
	dir := t.TempDir()
	mustRun(t, "", "tar", "-C", dir, "-xzf", built(t, "fairlead_*_linux_*.tar.gz"))
	info, err := buildinfo.ReadFile(filepath.Join(dir, "fairlead"))
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(dir, notices))
	if err != nil {
		t.Fatal(err)
	}
	wanted := []string{"\nGo " + strings.TrimPrefix(info.GoVersion, "go") + ": LICENSE\n", "\nuplot, in the dashboard: LICENSE.txt\n", ": NOTICE\n"}
	wanted = append(wanted, "Fairlead has changed nats-server", "nats-server.patch", "nats-server-shared-syncs.patch", "nats-server-due-schedules.patch", "nats-server-synced-removals.patch")
	for _, module := range info.Deps {
		wanted = append(wanted, "\n"+module.Path+" "+module.Version+": ")
	}
	for _, want := range wanted {
		if !strings.Contains(string(text), want) {
			t.Errorf("the notices lack %q", want)
		}
	}
}

func TestEveryFileWithTheBinaryHasItsLicences(t *testing.T) {
	const tar = `tar -tf "$1"`
	const layers = `for layer in $(tar -tf "$1"); do tar -xOf "$1" "$layer" | tar -tz 2>/dev/null || true; done`
	for pattern, list := range map[string]string{
		"fairlead_*_linux_*.tar.gz": tar,
		"fairlead_*.deb":            `dpkg-deb --contents "$1"`,
		"fairlead-*.rpm":            `rpm --query --list --package "$1"`,
		"fairlead_*_image_a*.tar":   layers,
		"fairlead_*_image_oci.tar":  layers,
		"fairlead_bin-*.whl":        `python3 -m zipfile --list "$1"`,
		"fairlead-bin-[0-9]*.tgz":   tar,
		"fairlead-bin-linux-*.tgz":  tar,
		"fairlead-bin-*.gem":        `tar -xOf "$1" data.tar.gz | tar -tz`,
	} {
		t.Run(pattern, func(t *testing.T) {
			if _, err := exec.LookPath(strings.Fields(list)[0]); err != nil && list != layers && os.Getenv("CI") != "true" {
				t.Skip(err)
			}
			out, err := exec.CommandContext(t.Context(), "sh", "-ec", list, "sh", built(t, pattern)).CombinedOutput()
			files := string(out)
			if err != nil || !strings.Contains(files, notices) || !strings.Contains(files, "LICENSE") && !strings.Contains(files, "/copyright") {
				t.Errorf("%v\n%s", err, files)
			}
		})
	}
}
