package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestOutboxSchemaPrintsTheTable(t *testing.T) {
	expect.Equal(t, "stdout", newShell(t, nil).mustRun(0, "outbox", "schema"), outbox.PostgresSchema)
}

func TestOnlyRunReadsTheURLOfTheOutbox(t *testing.T) {
	s, path := newShell(t, nil), filepath.Join(t.TempDir(), "fairlead.yaml")
	if err := os.WriteFile(path, []byte("{nats: {url: nats://nats:4222}, queues: [{name: q}], outbox: {url: env:OUTBOX_TEST_URL}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for url, want := range map[string]string{
		"":                                  "OUTBOX_TEST_URL is not set",
		"mysql://app:hunter2@db/shop":       "the scheme mysql://",
		"postgres://app:hunter2/x@db/shop":  "%2F",
		"postgres://app:hunter2%zz@db/shop": "%25",
	} {
		s.env["OUTBOX_TEST_URL"] = url
		if s.mustRun(exitConfig, "run", "--config", path); !strings.Contains(s.errs.String(), want) || strings.Contains(s.errs.String(), "hunter2") {
			t.Errorf("%s: stderr is %q, want %q and no password", url, s.errs.String(), want)
		}
		for _, command := range []string{"validate", "permissions", "setup"} {
			if s.mustRun(0, command, "--config", path); strings.Contains(s.errs.String(), "outbox") {
				t.Errorf("%s says %s", command, s.errs.String())
			}
		}
	}
}

func TestTheStatusHasALineForTheOutbox(t *testing.T) {
	for want, status := range map[string]api.OutboxStatus{
		"connecting, 0 relayed by this agent": {},
		"working, 1 row in shop.outbox, 7 relayed by this agent, 2 of them dropped for a repeated id": {Working: true, Rows: new(int64(1)), Table: "shop.outbox", Relayed: 7, Duplicates: 2},
		"failing, 7 relayed by this agent":                                                   {Error: "it is down", Relayed: 7},
		"working, 0 rows in the table, 0 relayed by this agent":                              {Working: true, Rows: new(int64(0))},
		"working, about 20000 rows in the table, the oldest for 3s, 0 relayed by this agent": {Working: true, Rows: new(int64(20_000)), RowsEstimated: true, OldestAgeSeconds: 3},
	} {
		expect.Equal(t, "the line", outboxLine(&status), want)
	}
}

func TestRelayNeedsADevAgentWithAnOutbox(t *testing.T) {
	s := newShell(t, nil)
	s.mustRun(exitUsage, "run", "--config", "fairlead.yaml", "--relay")
	expect.Equal(t, "whether it asks for --dev", strings.Contains(s.errs.String(), "--relay needs --dev"), true)
	s.mustRun(exitConfig, "run", "--dev", "--no-dashboard", "--relay")
	expect.Equal(t, "whether it asks for the setting", strings.Contains(s.errs.String(), "--relay needs the setting outbox.url"), true)
}
