package command

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/client/clienttest"
)

func TestSchedulesAreSetListedAndDeleted(t *testing.T) {
	agent := clienttest.New(t)
	s := newShell(t, agent)
	s.mustRun(0, "schedules", "set", "default", "week/ly", "--tenant", "a&b", "--cron", "0 8 * * 1", "--timezone", "Europe/Berlin", "--kind", "report", "--header", "region=eu", "x\x1b[0m")
	s.mustRun(0, "schedule", "set", "default", "sync", "--every", "5m", "--dedup", "unfinished")
	recorded := agent.Schedules()
	if len(recorded) != 2 || recorded[0].Every != "5m0s" || recorded[0].Dedup != "unfinished" || *recorded[0].Data != "" {
		t.Fatalf("%+v", recorded)
	}
	shown := s.mustRun(0, "schedules", "show", "default", "week/ly", "--key", "a&b")
	for _, want := range []string{"when: 0 8 * * 1 Europe/Berlin\n", "kind: report\n", "header-region: eu\n", "data: x"} {
		if !strings.Contains(shown, want) || strings.Contains(shown, "\x1b") {
			t.Errorf("show has no %q, or an escape sequence: %q", want, shown)
		}
	}
	if list := s.mustRun(0, "schedules", "list", "default", "--max", "1"); !strings.Contains(list, "every 5m0s") || !strings.Contains(list, "--after 1") {
		t.Errorf("the first page: %s", list)
	}
	if list := s.mustRun(0, "schedules", "list", "default", "--max", "1", "--failing", "-o", "json"); strings.Contains(list, "name") || strings.Contains(list, "next") {
		t.Errorf("--failing: %s", list)
	}
	s.mustRun(2, "schedules", "set", "default", "sync")
	s.mustRun(0, "schedules", "delete", "default", "sync")
	if s.run("schedules", "delete", "default", "week/ly") == 0 || len(agent.Schedules()) != 1 {
		t.Errorf("without its key, a schedule is deleted: %+v", agent.Schedules())
	}
	if erased := s.mustRun(0, "erase", "default", "a&b", "--yes"); !strings.Contains(erased, "schedules deleted: 1") || len(agent.Schedules()) != 0 {
		t.Errorf("erase: %s", erased)
	}
}

func TestSettingAScheduleWarnsOfSurprisingTimes(t *testing.T) {
	s := newShell(t, clienttest.New(t))
	s.mustRun(0, "schedules", "set", "default", "report", "--cron", "*/90 * * * *", "--timezone", "EST")
	if said := s.errs.String(); !strings.Contains(said, "once every hour") || !strings.Contains(said, "America/New_York") {
		t.Errorf("the warnings are %q", said)
	}
}

func TestAScheduleIsPausedUntilItIsResumed(t *testing.T) {
	s := newShell(t, clienttest.New(t))
	set := []string{"schedules", "set", "default", "week/ly", "--key", "a&b", "--every", "5m"}
	s.mustRun(0, set...)
	s.mustRun(exitFailure, "schedules", "pause", "default", "week/ly")
	s.mustRun(0, "schedules", "pause", "default", "week/ly", "--key", "a&b", "--reason", "wrong & late")
	s.mustRun(0, set...)
	if list := s.mustRun(0, "schedules", "list", "default"); !strings.Contains(list, ": wrong & late") {
		t.Errorf("the list does not show the pause: %s", list)
	} else if header, row, _ := strings.Cut(list, "\n"); strings.Index(header, "STATE") != strings.LastIndex(row, "paused") {
		t.Errorf("the pause is not in the column STATE:\n%s", list)
	}
	s.mustRun(0, "schedules", "resume", "default", "week/ly", "--key", "a&b")
	if list := s.mustRun(0, "schedules", "list", "default"); strings.Contains(list, "paused") {
		t.Errorf("the list still shows the pause: %s", list)
	}
}
