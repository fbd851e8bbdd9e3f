package command

import (
	"encoding/base64"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
)

func TestInitWritesTheRecommendedSettingsOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	s := newShell(t, nil)
	s.mustRun(0, "init")
	if s.mustRun(0, "validate", "--config", "fairlead.yaml"); s.errs.String() != "" {
		t.Errorf("validate warns: %s", s.errs.String())
	}
	if lines := strings.Count(starterConfig, "\n"); lines > 12 {
		t.Errorf("the file has %d lines", lines)
	}

	if err := os.WriteFile("mine.yaml", []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.mustRun(exitFailure, "init", "--config", "mine.yaml")
	if text, _ := os.ReadFile("mine.yaml"); string(text) != "mine" || !strings.Contains(s.errs.String(), "already exists") {
		t.Errorf("the file now has %q; stderr: %s", text, s.errs.String())
	}
}

func TestTheSettingsInInitsCommentsWorkForEveryQueue(t *testing.T) {
	text := strings.ReplaceAll(starterConfig, "\n  # ", "\n  ") + "  - emails\n  - {name: imports, limits: {in_flight: 5}}\n"
	cfg, warnings, err := config.Parse("fairlead.yaml", []byte(text), nil)
	if err != nil || len(warnings) > 0 || len(cfg.Queues) != 3 {
		t.Fatal(err, warnings)
	}
	first, emails, imports := cfg.Queues[0], cfg.Queues[1], cfg.Queues[2]
	if !first.StartsSlowly() || first.Levels != 3 || first.Timeout != 30*time.Minute || first.History.MaxAge != 24*time.Hour || imports.Limits.InFlight != 5 {
		t.Errorf("the queues are\n%+v\n%+v", first, imports)
	}
	emails.Name, imports.Name, imports.Limits.InFlight = first.Name, first.Name, first.Limits.InFlight
	if !reflect.DeepEqual(emails, first) || !reflect.DeepEqual(imports, first) {
		t.Errorf("the queues differ:\n%+v\n%+v\n%+v", emails, imports, first)
	}
	// Celery encodes the arguments in Base64, and repeats up to 1 KiB of them twice. Its envelope takes about 1 KiB more.
	if mail := int64(base64.StdEncoding.EncodedLen(8<<10) + 3<<10); first.KeptPayload() < mail {
		t.Errorf("the history keeps %d bytes, and a Celery mail of 8 KB takes %d", first.KeptPayload(), mail)
	}
}

func TestAMistakeInInitsSharedSettingsIsReportedAtItsLine(t *testing.T) {
	before, _, _ := strings.Cut(starterConfig, "# timeout:")
	text := strings.Replace(starterConfig, "# timeout:", "timeoutz:", 1) + "  - emails\n"
	_, _, err := config.Parse("fairlead.yaml", []byte(text), nil)
	place := fmt.Sprintf("fairlead.yaml:%d:3:", strings.Count(before, "\n")+1)
	if err == nil || strings.Count(err.Error(), "fairlead.yaml:") != 1 || !strings.Contains(err.Error(), place) {
		t.Errorf("want one error at %s, got:\n%v", place, err)
	}
}

func TestInitSetsSizesAndNoOtherLimit(t *testing.T) {
	cfg, _, err := config.Parse("fairlead.yaml", []byte(starterConfig), nil)
	if err != nil {
		t.Fatal(err)
	}
	q := cfg.Queues[0]
	if !q.FairShare.Storage || q.Timeout != 0 || len(q.Plans) > 0 || q.Steps == nil || q.Limits.MaxSchedulesPerKey == 0 || q.DeadLetters.Overflow != config.OverflowRing {
		t.Errorf("the queue is %+v", q)
	}
	var total int64
	for i, size := range []int64{q.Limits.MaxBytes, q.Storage.JournalBytes, q.Storage.DelayedBytes, q.Storage.DeadLetterBytes, q.Storage.HistoryBytes, q.Storage.StepBytes, q.Storage.ScheduleBytes} {
		if size == 0 {
			t.Errorf("stream %d has no size", i)
		}
		total += size
	}
	if total != 3904<<20 {
		t.Errorf("the sizes add up to %d MiB, which the manual must say, and which must fit into the 4 GiB that the help names", total>>20)
	}
}

func TestInitLetsJobsOutlastADeployAndADayOfFailures(t *testing.T) {
	cfg, _, err := config.Parse("fairlead.yaml", []byte(starterConfig), nil)
	if err != nil {
		t.Fatal(err)
	}
	q := cfg.Queues[0]
	var total time.Duration
	for i := range q.Retry.MaxAttempts - 1 {
		total += q.Retry.Backoff[min(i, len(q.Retry.Backoff)-1)]
	}
	if total.Round(time.Hour) != 24*time.Hour || q.UnknownKindGrace != 15*time.Minute {
		t.Errorf("retries last %v, and the grace %v", total, q.UnknownKindGrace)
	}
}

func TestInitEmbeddedDiffersOnlyInItsServerAndItsLog(t *testing.T) {
	t.Chdir(t.TempDir())
	s := newShell(t, nil)
	s.mustRun(0, "init", "--embedded")
	got, warnings, err := config.Load("fairlead.yaml")
	if err != nil || len(warnings) > 0 {
		t.Fatal(err, warnings)
	}
	if e := got.NATS.Embedded; e == nil || e.StoreDir != "/var/lib/fairlead" || e.SyncInterval != config.SyncAlways || e.Listen != "" {
		t.Errorf("the server is %+v", e)
	}
	want, _, err := config.Parse("fairlead.yaml", []byte(starterConfig), nil)
	if err != nil {
		t.Fatal(err)
	}
	want.Agent.ID, want.Agent.MadeUp = got.Agent.ID, true
	want.NATS.URLs, want.NATS.Embedded, want.Log.Format = nil, got.NATS.Embedded, "text"
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the file means\n%+v, want\n%+v", got, want)
	}
}
