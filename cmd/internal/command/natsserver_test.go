package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTheNATSServerAnswersWithoutStarting(t *testing.T) {
	good, bad := filepath.Join(t.TempDir(), "good.conf"), filepath.Join(t.TempDir(), "bad.conf")
	for file, text := range map[string]string{good: "listen: 127.0.0.1:-1", bad: "lisen: 127.0.0.1:-1"} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, x := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"--version"}, 0, "nats-server: v2."},
		{[]string{"-h"}, 0, "fairlead nats-server -c"},
		{[]string{"-c", good, "-t"}, 0, "good.conf is valid"},
		{[]string{"-c", bad, "-t"}, exitUsage, `unknown field "lisen"`},
		{[]string{"--nothing"}, exitUsage, "not defined: -nothing"},
	} {
		s := newShell(t, nil)
		if got := s.mustRun(x.code, append([]string{"nats-server"}, x.args...)...) + s.errs.String(); !strings.Contains(got, x.want) {
			t.Errorf("%v prints %q, which lacks %q", x.args, got, x.want)
		}
	}
}
