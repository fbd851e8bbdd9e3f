package command

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestEveryCommandHasHelpWithExamples(t *testing.T) {
	s := newShell(t, nil)
	names := map[string]bool{}
	for _, command := range s.app.rootCommand().Commands() {
		names[command.Name()] = true
		out := s.mustRun(0, command.Name(), "--help")
		if !strings.Contains(out, "Examples:\n  fairlead "+command.Name()) && command.Name() != "completion" && command.Name() != "publish" {
			t.Errorf("%s: no example of itself in\n%s", command.Name(), out)
		}
		if !strings.Contains(out, "fairlead "+command.Name()) || !strings.Contains(out, "Examples:") || command.Short == "" {
			t.Errorf("%s: no example in\n%s", command.Name(), out)
		}
		if s.mustRun(0, "help", command.Name()) != out {
			t.Errorf("help %[1]s differs from %[1]s --help", command.Name())
		}
	}
	for _, name := range strings.Fields("run validate setup demo publish pull work status dashboard queues peek delayed dead pause resume weight purge drain health wait bench schema version completion") {
		if !names[name] {
			t.Errorf("there is no command %s", name)
		}
	}
	if out := s.mustRun(0); !strings.Contains(out, "Publish and work:\n  emit ") {
		t.Errorf("without arguments:\n%s", out)
	}
}

// prose matches what an example line says behind the command, and a shell would take for arguments.
var prose = regexp.MustCompile(`\S {2,}[^ #]`)

// Examples in the help have to parse: their commands and flags exist, and the whole line can be copied.
func TestExamplesParse(t *testing.T) {
	s := newShell(t, nil)
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		for line := range strings.SplitSeq(c.Example, "\n") {
			if prose.MatchString(line) {
				t.Errorf("%s: put a # before what is no command: %s", c.Name(), line)
			}
			for part := range strings.SplitSeq(line, "fairlead ") {
				checkExample(t, s, strings.Fields(part))
			}
		}
		for _, child := range c.Commands() {
			visit(child)
		}
	}
	visit(s.app.rootCommand())
}

func checkExample(t *testing.T, s *shell, words []string) {
	t.Helper()
	if len(words) == 0 || strings.HasPrefix(words[0], "-") {
		return
	}
	command, _, err := s.app.rootCommand().Find(words[:min(len(words), 2)]) // a command, or one under it
	if err != nil || command.Name() == "fairlead" {
		return // the text before the first "fairlead"
	}
	for _, word := range words[1:] {
		if word == "--" || word == "|" || word == "&&" || word == "<" {
			return
		}
		if name, ok := strings.CutPrefix(word, "--"); ok {
			name, _, _ = strings.Cut(name, "=")
			if command.Flags().Lookup(name) == nil {
				t.Errorf("%s: the example has --%s", command.Name(), name)
			}
		}
	}
}

func TestUsageErrors(t *testing.T) {
	for _, row := range []struct {
		args string
		want string // on stderr
	}{
		{"publsh q", "Did you mean this?\n\tpublish"},
		{"nonsense", `unknown command "nonsense"`},
		{"help nonsense", `unknown`},
		{"publish", "accepts between 1 and 2 arg(s), received 0; write: fairlead publish QUEUE [DATA | -]"},
		{"publish a b c", "accepts between 1 and 2 arg(s)"},
		{"publish q --prioritty 1", "unknown flag: --prioritty, did you mean --priority?"},
		{"publish q --xyzzy", "unknown flag: --xyzzy\n"},
		{"dead purge q --keys a", "did you mean --key?"},
		{"dead purge q --ids a", "unknown flag: --ids, did you mean --id?\n"},
		{"dead purge q --priorty a", "unknown flag: --priorty\n"},
		{"dead purge q 17 --key a", "either by SEQ, or with --key"},
		{"dead retry q --kind=", "or leave the flag out"},
		{"publish q -z", "unknown shorthand flag"},
		{"publish q --delay 5 x", "invalid argument"},
		{"publish q --at noon x", "write a time such as"},
		{"publish q --header x y", "write NAME=VALUE"},
		{"publish q --batch f --key k", "[batch key]"},
		{"publish q x --batch f", "--batch and DATA"},
		{"publish q --socket http://x y", "not the address of a Unix socket"},
		{"pull", "accepts 1 arg(s)"},
		{"pull c --max 0", `"--max" flag: the value must be 1 or more`},
		{"pull c --wait -1s", `"--wait" flag: the value must be 0s or more`},
		{"work", "the command to run is missing"},
		{"work c", "the command to run is missing"},
		{"work c sh", "the command to run is missing"},
		{"work -- sh", "name one CAPSULE"},
		{"work c --concurrency 501 -- sh", "the value must be from 1 to 500"},
		{"work c --url http://127.0.0.1:1 -- sh", "name one CAPSULE and no command"},
		{"work --url http://127.0.0.1:1", "name one CAPSULE and no command"},
		{"work c --url http://127.0.0.1:1", "--url needs a secret"},
		{"work c --url http://127.0.0.1:1 --secret-file /no/such/file", "the secret cannot be read"},
		{"work c --url http://127.0.0.1:1 --secret-file /dev/zero", "must have 16 to 1000"},
		{"work c --secret-file f -- sh", "--secret-file needs --url"},
		{"work c --lease 1ms -- sh", "the value must be 1s or more"},
		{"work c -- /no/such/command", "the command cannot be run"},
		{"dead list", "accepts 1 arg(s)"},
		{"dead show q", "either by SEQ, or by --id"},
		{"job q", "either by SEQ, or by --id"},
		{"job q order-17", "is not a sequence"},
		{"cancel q --id= --key acme", "--id is empty"},
		{"wait --timeout 5", "write 5s for seconds"},
		{"wait --timeout soon", "such as 30s or 5m"},
		{"dead show q x", `use a number that "fairlead dead list" shows`},
		{"dead show q 1 --data -o json", "[data output]"},
		{"dead retry q", "either by SEQ, or with --all"},
		{"dead retry q 1 two", `use a number that "fairlead dead list" shows`},
		{"dead purge", "requires at least 1 arg(s)"},
		{"dead purge q x", `use a number that "fairlead dead list" shows`},
		{"status x", `the command takes no arguments, but got "x"; write: fairlead status`},
		{"status -o xml", "the value must be one of table, json"},
		{"queues a b", "accepts at most 1 arg"},
		{"queues --keys 3", "--keys needs the NAME"},
		{"peek", "accepts 1 arg(s)"},
		{"pause", "accepts 1 arg(s)"},
		{"resume q --kee x", "did you mean --key?"},
		{"weight q", "accepts between 2 and 3 arg(s)"},
		{"weight q k heavy", "above 0 and at most 1000"},
		{"weight q k 1001", "above 0 and at most 1000"},
		{"weight q k NaN", "above 0 and at most 1000"},
		{"weight q k 3 --unset", "not both"},
		{"delayed", "choose one of cancel, list"},
		{"delayed lst q", "has no subcommand \"lst\""},
		{"delayed list", "accepts 1 arg(s)"},
		{"delayed cancel q", "requires at least 2 arg(s)"},
		{"publish q --delay 1s --at 2026-01-01T00:00:00Z x", "[at delay]"},
		{"run", "give a configuration file"},
		{"run --dev pytest", "put the command after --"},
		{"run --dev --", "the command to run is missing"},
		{"run --dev --ready-timeout 1s", "--ready-timeout needs a COMMAND"},
		{"run --dev --no-setup", "[dev no-setup]"},
		{"run --config x --listen 127.0.0.1:4222", "--listen needs --dev"},
		{"run --dev --listen 4222", "write HOST:PORT"},
		{"run --config x --no-dashboard", "--no-dashboard needs --dev"},
		{"validate", "give a configuration file"},
		{"validate --config x --timeout 1s", "--timeout needs"},
		{"setup", "give a configuration file"},
		{"demo --pull 3", "need --weights"},
		{"demo --weights 3", "write two weights"},
		{"demo --weights 3:1 --messages 0", "the value must be from 1 to 100000"},
		{"bench --run (", "--run: error parsing regexp"},
		{"bench --run replicas --nats nats://localhost", "--run matches no benchmark case"},
		{"bench --sync-time 2ms --nats nats://localhost", "--sync-time works only with the servers that bench starts"},
		{"bench --sync-time 0s", "the value must be 1µs or more"},
		{"completion", "accepts 1 arg(s)"},
		{"completion tcsh", "invalid argument"},
	} {
		t.Run(row.args, func(t *testing.T) {
			s := newShell(t, nil)
			s.mustRun(exitUsage, strings.Fields(row.args)...)
			errs := s.errs.String()
			if !strings.HasPrefix(errs, "fairlead: ") || !strings.Contains(errs, row.want) || !strings.Contains(errs, "for help: fairlead") {
				t.Errorf("stderr:\n%s\nwant %q", errs, row.want)
			}
			if s.out.String() != "" {
				t.Errorf("stdout: %q", s.out.String())
			}
			if calls := s.agents.log(); calls != "" {
				t.Errorf("an agent was asked to %s", calls)
			}
		})
	}
}

func TestNoAgentIs69(t *testing.T) {
	for _, args := range []string{
		"publish q x", "publish q --batch -", "pull c", "work c -- true", "status", "queues", "queues q", "peek q", "drain", "health",
		"wait --timeout 10ms", "publish q x --socket /no/such/socket", "drain --admin-socket /no/such/socket",
	} {
		s := newShell(t, nil)
		s.mustRun(exitUnavailable, strings.Fields(args)...)
		if errs := s.errs.String(); !strings.HasPrefix(errs, "fairlead: ") || !strings.Contains(errs, "no agent answers here") && !strings.Contains(errs, "waited too long") {
			t.Errorf("%s: %s", args, errs)
		}
	}
}

func TestCompletionAndSchemaAndVersion(t *testing.T) {
	s := newShell(t, nil)
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		if out := s.mustRun(0, "completion", shell); !strings.Contains(out, "fairlead") {
			t.Errorf("%s:\n%s", shell, out)
		}
	}
	if out := s.mustRun(0, "schema"); !strings.Contains(out, "json-schema.org") || !strings.HasSuffix(out, "}\n") {
		t.Errorf("schema:\n%.200s", out)
	}
	out := s.mustRun(0, "version")
	if !strings.HasPrefix(out, "fairlead ") || !strings.Contains(out, "go1.") {
		t.Errorf("version: %s", out)
	}
	if flag := s.mustRun(0, "--version"); flag != out {
		t.Errorf("--version says %q, version %q", flag, out)
	}
	if out := s.mustRun(0, "version", "-o", "json"); !strings.Contains(out, `"go": "go1.`) {
		t.Errorf("version: %s", out)
	}
}
