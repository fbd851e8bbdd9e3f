package command

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/client/clienttest"
)

func TestPurgeCancelAndWakeWorkWithTheFake(t *testing.T) {
	s := newShell(t, clienttest.New(t))
	for _, kind := range []string{"mail", "report"} {
		s.mustRun(0, "publish", "default", "--kind", kind, "x")
		s.mustRun(0, "publish", "default", "--kind", kind, "--delay", "1h", "x")
	}
	for _, c := range []struct{ line, says string }{
		{"purge default --kind mail", "kind mail of queue default: 1 job removed"},
		{"cancel default --kind mail", "cancelled 1 waiting job "},
		{"wake default --all", "woke 0 jobs"},
		{"cancel default --kind report", "cancelled 2 waiting jobs"},
	} {
		if s.mustRun(0, strings.Fields(c.line)...); !strings.Contains(s.out.String(), c.says) {
			t.Errorf("%s: %s", c.line, s.out.String())
		}
	}
}
