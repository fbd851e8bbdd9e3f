package release

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/fairlead/fairlead/deploy/check/internal/testport"
)

// "make host" runs this test. Unlike the others, it has a kernel and a disk of its own, so it can cut the power and fill the disk.
func TestOnAnEmulatedHost(t *testing.T) {
	cache := os.Getenv("FAIRLEAD_HOST")
	if cache == "" {
		t.Skip("it emulates a machine: run make host")
	}
	files := hostFiles(t)
	addExternalNATS(t, files)
	mustRun(t, "", "cp", releasedPackage(t, cache, release080, "0.8.0"), files+"/old.deb")
	mustRun(t, "", "cp", releasedPackage(t, cache, release090, "0.9.0"), files+"/0.9.0.deb")
	mustRun(t, "", "cp", releasedPackage(t, cache, release100, "1.0.0"), files+"/1.0.0.deb")
	mustRun(t, "", "cp", releasedPackage(t, cache, release110, "1.1.0"), files+"/1.1.0.deb")
	mustRun(t, "", "cp", releasedPackage(t, cache, release120, "1.2.0"), files+"/1.2.0.deb")
	mustRun(t, "", "cp", releasedPackage(t, cache, release130, "1.3.0"), files+"/1.3.0.deb")
	mustRun(t, "", "cp", releasedPackage(t, cache, release140, "1.4.0"), files+"/1.4.0.deb")
	m := startMachine(t, cache)
	mustRun(t, files, "tar", "-cf", m.dir+"/files.tar", ".")
	m.do("unpack", m.dir+"/files.tar")

	m.do("run", "sh -eux upgrade.sh deb")
	m.do("run", "sh -eux upgrade_embedded.sh 0.9.0.deb")
	m.do("run", "sh -eux upgrade_embedded.sh 1.0.0.deb")
	m.do("run", "sh -eux upgrade_embedded.sh 1.1.0.deb")
	m.do("run", "sh -eux upgrade_embedded.sh 1.2.0.deb")
	m.do("run", "sh -eux upgrade_embedded.sh 1.3.0.deb")
	m.do("run", "sh -eux upgrade_embedded.sh 1.4.0.deb")
	m.do("run", "sh -eux page.sh")
	m.do("run", "sh -eux faults.sh before_power_cut")
	m.cutPower()
	m.boot()
	m.do("run", "sh -eux faults.sh after_power_cut")
	m.do("run", "sh -eux faults.sh full_disk")
}

// The packages of these releases have an embedded server.
const (
	release090 = "a62ddd4f"
	release100 = "bc7e47d0"
	release110 = "af1dab0f"
	release120 = "ebf332f7"
	release130 = "402e2d92"
	release140 = "157bbb66"
)

// releasedPackage returns the Debian package that an earlier release builds. It keeps that release in the folder cache.
func releasedPackage(t *testing.T, cache, commit, version string) string {
	t.Helper()
	release := filepath.Join(cache, commit)
	if _, err := os.Stat(release + "/SHA256SUMS"); err != nil {
		source := t.TempDir()
		mustRun(t, repository, "git", "clone", "--quiet", ".", source)
		mustRun(t, source, "git", "checkout", "--quiet", commit)
		if err := buildRelease(source, release); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(release, "fairlead_"+version+"-1_amd64.deb")
}

// machine is an emulated Debian host. See testdata/machine.sh.
type machine struct {
	t        *testing.T
	dir      string // holds its disk and its console's output
	env      []string
	cutPower func() // kills the emulator, and waits for its end
}

// startMachine boots a machine with a new disk. It keeps the installed Debian in the folder cache.
func startMachine(t *testing.T, cache string) *machine {
	t.Helper()
	m := &machine{t: t, dir: t.TempDir()}
	m.env = append(os.Environ(), "DEBIAN="+filepath.Join(cache, "debian"), "MACHINE="+m.dir, fmt.Sprint("PORT=", testport.Reserve(t)))
	m.do("create")
	m.boot()
	return m
}

func (m *machine) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(m.t.Context(), "sh", append([]string{"-eu", "testdata/machine.sh"}, args...)...)
	cmd.Env, cmd.WaitDelay = m.env, time.Second
	return cmd
}

// do runs a verb of machine.sh to its end, and logs how long it took.
func (m *machine) do(args ...string) {
	m.t.Helper()
	began := time.Now()
	if out, err := m.command(args...).CombinedOutput(); err != nil {
		m.t.Fatalf("%q: %v\n%s", args, err, out)
	}
	m.t.Logf("%q took %v", args, time.Since(began).Round(time.Second))
}

// boot starts the emulator, and waits until the machine accepts commands.
func (m *machine) boot() {
	m.t.Helper()
	emulator := m.command("emulate")
	emulator.Stderr = os.Stderr
	if err := emulator.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.cutPower = func() {
		_ = emulator.Process.Kill()
		_ = emulator.Wait()
	}
	m.t.Cleanup(m.cutPower)
	m.do("await")
}
