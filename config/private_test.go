package config

import (
	"os"
	"path/filepath"
	"testing"
)

func TestLoadPrivateReplacesOnlyDefaults(t *testing.T) {
	for listen, want := range map[string]struct {
		addresses [4]string
		warnings  int
	}{
		"{}":                    {[4]string{"/p/agent.sock", "/p/admin.sock", "", AnyLoopbackPort}, 0},
		"{allow_uids: [7]}":     {[4]string{"/p/agent.sock", "/p/admin.sock", "", AnyLoopbackPort}, 1},
		"{admin_socket: /a/op}": {[4]string{"/p/agent.sock", "/a/op", "", AnyLoopbackPort}, 0},
		`{socket: /run/fairlead/agent.sock, probes_http: "127.0.0.1:9464", dashboard_http: ""}`: {
			[4]string{"/run/fairlead/agent.sock", "/run/fairlead/admin.sock", DefaultProbesHTTP, ""}, 0},
	} {
		file := filepath.Join(t.TempDir(), "fairlead.yaml")
		if err := os.WriteFile(file, []byte("nats: {url: nats://n}\nqueues: [{name: q}]\nlisten: "+listen), 0o600); err != nil {
			t.Fatal(err)
		}
		c, warnings, err := LoadPrivate(file, "/p")
		if err != nil {
			t.Fatal(err)
		}
		l := c.Listen
		if got := [4]string{l.Socket, l.AdminSocket, l.ProbesHTTP, l.DashboardHTTP}; got != want.addresses || len(warnings) != want.warnings {
			t.Errorf("%s: got %q and warnings %v, want %v", listen, got, warnings, want)
		}
	}
}
