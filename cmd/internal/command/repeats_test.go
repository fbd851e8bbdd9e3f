package command

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/fairlead/fairlead/client/clienttest"
)

func TestOnlyAFlagThatSelectsJobsRefusesASecondValue(t *testing.T) {
	for line, refused := range map[string]bool{
		"pause default --kind a --kind b":                          true,
		"purge default --key a --tenant b":                         true,
		"dead list default --error a --error b":                    true,
		"dead retry default --reason rejected --reason evicted":    true,
		"dead purge default --since 1h --since 2h":                 true,
		"peek default --priority 0 --priority 1":                   true,
		"wake default --all=no --all":                              true,
		"purge default --key a --key a":                            false,
		"publish default x --header A=1 --header B=2":              false,
		"publish default x --priority 1 --priority 0":              false,
		"publish default x --id a --id b":                          false,
		"pause default --reason a --reason b":                      false,
		"dead retry default --all --priority 1 --priority 0":       false,
		"schedules set default s --every 1h --kind a --kind b":     false,
		"schedules set default s --every 1h --tenant a --tenant b": false,
	} {
		s := newShell(t, clienttest.New(t))
		code := s.run(strings.Fields(line)...)
		if (code == exitUsage) != refused || strings.Contains(s.errs.String(), "only one value") != refused {
			t.Errorf("%s: exit code %d, %s", line, code, s.errs.String())
		}
	}
}

// A new filter must join selectingFlags. The help of a filter begins with "only".
func TestTheSelectingFlagsMatchTheCommands(t *testing.T) {
	root := newShell(t, nil).app.rootCommand()
	for path, flags := range selectingFlags {
		command, _, _ := root.Find(strings.Fields(path))
		for _, name := range flags {
			if command.Flag(name) == nil || !selectsJobs(command, name) {
				t.Errorf("%s has no flag --%s", path, name)
			}
		}
	}
	for pending := root.Commands(); len(pending) > 0; pending = append(pending[1:], pending[0].Commands()...) {
		pending[0].Flags().VisitAll(func(f *pflag.Flag) {
			if strings.HasPrefix(f.Usage, "only ") && f.Value.Type() != "bool" && !selectsJobs(pending[0], f.Name) {
				t.Errorf("%s --%s is a filter, but takes a second value", pending[0].CommandPath(), f.Name)
			}
		})
	}
}

func TestTheLastValueOfAPublishApplies(t *testing.T) {
	s := newShell(t, clienttest.New(t))
	s.mustRun(0, strings.Fields("publish default x --key wrapper --kind wrapper --key acme --kind mail")...)
	if out := s.mustRun(0, "pull", "default"); !strings.Contains(out, "acme") || !strings.Contains(out, "mail") || strings.Contains(out, "wrapper") {
		t.Errorf("the job is %s", out)
	}
}

func TestALaterSettingOverridesAnEarlierOneWithAWarning(t *testing.T) {
	s := newShell(t, clienttest.New(t))
	if code := s.run("publish", "default", "x", "--ttl", "1h", "--ttl", "2h"); code != 0 || !strings.Contains(s.errs.String(), "--ttl was given more than once") {
		t.Errorf("exit code %d, %s", code, s.errs.String())
	}
}
