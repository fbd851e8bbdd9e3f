package command

import (
	"os"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/config"
)

func TestValidateExpandPrintsOnlyTheFile(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("PASSWORD", "hunter2")
	const text = "nats: {url: 'nats://app:${PASSWORD}@nats'}\ndefaults: {preset: recommended}\nqueues: [{name: q, dead_letters: {evicted: true}}]\n"
	if err := os.WriteFile("f.yaml", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	s := newShell(t, nil)
	s.mustRun(0, "validate", "--expand", "--config", "f.yaml")
	out := s.out.String()
	cfg, _, err := config.Parse("expanded.yaml", []byte(out), os.LookupEnv)
	if err != nil || !cfg.Queues[0].StartsSlowly() || strings.Contains(out, "preset") || strings.Contains(out, "hunter2") {
		t.Errorf("the output is\n%s%v", out, err)
	}
	if !strings.Contains(s.errs.String(), "warning: f.yaml:3:") {
		t.Errorf("the warning is missing: %s", s.errs.String())
	}
}
