package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// fileWithNATS writes a configuration with the given nats section into dir, and returns its path.
func fileWithNATS(t *testing.T, dir, nats string) string {
	t.Helper()
	path := filepath.Join(dir, "f.yaml")
	if err := os.WriteFile(path, []byte("nats: {"+nats+"}\nqueues: [{name: q}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestAnEmbeddedServerSyncsExceptInDevelopment(t *testing.T) {
	t.Setenv(allowUnsyncedVariable, "1") // it is only about external servers
	c, _, err := Load(fileWithNATS(t, t.TempDir(), "embedded: {}"))
	if err != nil || c.NATS.Embedded.SyncInterval != SyncAlways || Dev("d").NATS.Embedded.SyncsAlways() {
		t.Errorf("%+v, %v", c, err)
	}
}

func TestAllowUnsynced(t *testing.T) {
	for _, c := range []struct {
		nats, variable string
		want           bool
		problem        string
	}{
		{"url: nats://n", "", false, ""},
		{"url: nats://n", "0", false, ""},
		{"url: nats://n", "1", true, ""},
		{"url: nats://n", "true", true, ""},
		{"url: nats://n, allow_unsynced: true", "", true, ""},
		{"url: nats://n, allow_unsynced: false", "1", false, ""},
		{"url: nats://n", "maybe", false, `FAIRLEAD_ALLOW_UNSYNCED is "maybe"`},
		{"url: nats://n, allow_unsynced: maybe", "", false, "expected true or false"},
		{"embedded: {}, allow_unsynced: true", "", false, "does not apply to an embedded server"},
	} {
		t.Setenv(allowUnsyncedVariable, c.variable)
		got, _, err := Load(fileWithNATS(t, t.TempDir(), c.nats))
		if err != nil && (c.problem == "" || !strings.Contains(err.Error(), c.problem)) || err == nil && (c.problem != "" || got.NATS.AllowUnsynced != c.want) {
			t.Errorf("%+v: %+v, %v", c, got, err)
		}
	}
}
