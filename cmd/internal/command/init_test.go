package command

import (
	"os"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/config"
)

func TestInitWritesTheRecommendedSettingsOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	s := newShell(t, nil)
	s.mustRun(0, "init")
	if s.mustRun(0, "validate", "--config", "fairlead.yaml"); s.errs.String() != "" {
		t.Errorf("validate warns: %s", s.errs.String())
	}
	uncommented := strings.NewReplacer("# creds:", "creds:", "# storage:", "storage:").Replace(starterConfig)
	cfg, warnings, err := config.Parse("fairlead.yaml", []byte(uncommented), nil)
	if err != nil || len(warnings) > 0 {
		t.Fatal(err, warnings)
	}
	if q := cfg.Queues[0]; !q.FairShare.Enabled || q.Levels != 3 || q.History == nil || q.Plans[config.DefaultPlan].InFlight == 0 || q.Storage.Replicas != 3 {
		t.Errorf("the queue is %+v", q)
	}

	if err := os.WriteFile("mine.yaml", []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.mustRun(exitFailure, "init", "--config", "mine.yaml")
	if text, _ := os.ReadFile("mine.yaml"); string(text) != "mine" || !strings.Contains(s.errs.String(), "already exists") {
		t.Errorf("the file now has %q; stderr: %s", text, s.errs.String())
	}
}
