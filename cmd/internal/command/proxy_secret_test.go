package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyRunNeedsTheProxySecret(t *testing.T) {
	file := filepath.Join(t.TempDir(), "f.yaml")
	for _, secret := range []string{"env:NO_SUCH_SECRET", "${NO_SUCH_SECRET}", "${NO_SUCH_SECRET:?set it}", "${NO_SUCH_SECRET:-}"} {
		os.WriteFile(file, []byte("nats: {url: nats://n}\nqueues: [{name: a}]\ndashboard: {user_header: X-User, proxy_secret: '"+secret+"'}"), 0o600)
		for command, want := range map[string]int{"validate": 0, "permissions": 0, "setup": 0, "run": exitConfig} {
			s := newShell(t, nil)
			if code := s.run(command, "--config", file); code != want || !strings.Contains(s.errs.String(), "dashboard.proxy_secret") {
				t.Errorf("%s with %s: exit code %d, %s", command, secret, code, s.errs.String())
			}
		}
	}
}
