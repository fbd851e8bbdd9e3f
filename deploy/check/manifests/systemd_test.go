package manifests

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// skipUnlessCI skips a test that lacks a tool. CI must have everything, so there it fails.
func skipUnlessCI(t *testing.T, why string) {
	t.Helper()
	if os.Getenv("CI") == "true" {
		t.Fatal(why)
	}
	t.Skip(why)
}

// systemd takes the unit: it knows every setting in it, and thinks well of what is closed.
func TestSystemdTakesTheUnit(t *testing.T) {
	unit := strings.ReplaceAll(read(t, "systemd/fairlead.service"), "/usr/bin/fairlead", fairlead)
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		skipUnlessCI(t, "there is no systemd-analyze here")
	}
	file := write(t, t.TempDir(), "fairlead.service", unit)
	said := must(t, nil, analyze, "verify", "--man=no", file)
	if strings.TrimSpace(said) != "" {
		t.Errorf("systemd-analyze verify says\n%s", said)
	}
	broken := write(t, t.TempDir(), "fairlead.service", strings.Replace(unit, "ProtectHome=yes", "ProtectHouse=yes", 1))
	if said := must(t, nil, analyze, "verify", "--man=no", broken); !strings.Contains(said, "ProtectHouse") {
		t.Error("the check does not find a setting that there is not")
	}
	level := regexp.MustCompile(`Overall exposure level[^:]*: ([0-9.]+)`).FindStringSubmatch(must(t, nil, analyze, "security", "--offline=true", file))
	if level == nil {
		skipUnlessCI(t, "systemd-analyze security does not work here")
	}
	if exposure, err := strconv.ParseFloat(level[1], 64); err != nil || exposure > 2 {
		t.Errorf("the unit's exposure is %s", level[1])
	}
}

func TestBothUnitsReadTheOptionalVariables(t *testing.T) {
	for _, unit := range []string{"fairlead.service", "fairlead-backup.service"} {
		if !strings.Contains(read(t, "systemd/"+unit), "\nEnvironmentFile=-/etc/fairlead/fairlead.env\n") {
			t.Errorf("%s does not read /etc/fairlead/fairlead.env", unit)
		}
	}
}

// The agent is not started again for a wrong file, but always for a passing cause. Package release runs the unit.
func TestTheUnitsRestarts(t *testing.T) {
	for _, line := range []string{"StartLimitIntervalSec=0", "Restart=on-failure", "RestartPreventExitStatus=2 78"} {
		if !strings.Contains(read(t, "systemd/fairlead.service"), "\n"+line+"\n") {
			t.Errorf("the unit does not say %s", line)
		}
	}
}
