package command

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/client/clienttest"
)

func TestNoRepeatedFlagIsDropped(t *testing.T) {
	for line, refused := range map[string]bool{
		"pause default --kind a --kind b":             true,
		"purge default --key a --tenant b":            true,
		"dead list default --error a --error b":       true,
		"wake default --all=no --all":                 true,
		"publish default x --key a --key a":           false,
		"publish default x --header A=1 --header B=2": false,
	} {
		s := newShell(t, clienttest.New(t))
		code := s.run(strings.Fields(line)...)
		if (code != 0) != refused || strings.Contains(s.errs.String(), "only one value") != refused {
			t.Errorf("%s: exit code %d, %s", line, code, s.errs.String())
		}
	}
}

func TestALaterSettingOverridesAnEarlierOneWithAWarning(t *testing.T) {
	s := newShell(t, clienttest.New(t))
	if code := s.run("publish", "default", "x", "--ttl", "1h", "--ttl", "2h"); code != 0 || !strings.Contains(s.errs.String(), "--ttl was given more than once") {
		t.Errorf("exit code %d, %s", code, s.errs.String())
	}
}
