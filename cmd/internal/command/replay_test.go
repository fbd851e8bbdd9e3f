package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReplayReadsAnExportByItsFlags(t *testing.T) {
	file := filepath.Join(t.TempDir(), "jobs.csv")
	if err := os.WriteFile(file, []byte("when,shop,took\n1/2/2026 10:00,a,\"1,500\"\n2/2/2026 10:00,b,20\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	columns := []string{"replay", file, "--arrival", "when", "--tenant", "shop", "--duration", "took"}
	for flags, want := range map[string]string{
		"--dates DMY --decimal point --duration-unit ms": "2 jobs of 2 tenants",
		"--decimal point": "--dates dmy or",
		"--dates dmy":     "--decimal comma or",
		"--dates ymd":     "use dmy or mdy",
		"--decimal dot":   "use point or comma",
		"--time-unit 5s":  "use ns, us, ms",
		"--dates dmy --decimal point --max-jobs 1": "more than 1 jobs",
	} {
		s := newShell(t, nil)
		code := s.run(append(columns, strings.Fields(flags)...)...)
		if said := s.out.String() + s.errs.String(); !strings.Contains(said, want) || (code == 0) != strings.Contains(want, "tenants") {
			t.Errorf("%s: exit code %d, want %q in\n%s", flags, code, want, said)
		}
	}
}

func TestReplaySimulatesTheSettingsThatKeepSlots(t *testing.T) {
	file := filepath.Join(t.TempDir(), "jobs.csv")
	if err := os.WriteFile(file, []byte("arrival,tenant,duration\n0,a,1\n"+strings.Repeat("10,b,100\n", 8)+"11,c,200\n12,a,1\n1000,a,1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for flag, want := range map[string]string{"--load=90": "arrival turns time", "--spare-slots": "arrival turns time spare", "--slow-start": "arrival turns time spare slow"} {
		s := newShell(t, nil)
		s.run("replay", file, "--slots", "8", flag)
		var rows []string
		for _, line := range strings.Split(strings.TrimSpace(s.out.String()), "\n")[2:] {
			rows = append(rows, strings.Fields(line)[0])
			if waits := !strings.HasSuffix(line, " 0.00 s"); waits == strings.HasPrefix(line, "slow") {
				t.Errorf("%s: a small tenant should wait in every row but slow: %s", flag, line)
			}
		}
		if got := strings.Join(rows, " "); got != want {
			t.Errorf("%s: got the rows %q, want %q", flag, got, want)
		}
	}
}
