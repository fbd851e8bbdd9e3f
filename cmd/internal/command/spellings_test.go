package command

import (
	"regexp"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// The number flags of pflag take other spellings than docs/values.md, and read 010 as 8.
func TestEveryFlagTakesTheDocumentedSpellings(t *testing.T) {
	spellings := map[*regexp.Regexp][]string{
		regexp.MustCompile(`^(u?int|float)`): {"1.0", "1_0"},
		regexp.MustCompile(`^duration`):      {"5 minutes", "PT30S"},
		regexp.MustCompile(`^bool$`):         {"yes", "Off", "t"},
	}
	checked := 0
	var visit func(*cobra.Command)
	visit = func(command *cobra.Command) {
		command.Flags().VisitAll(func(f *pflag.Flag) {
			for kind, texts := range spellings {
				if !kind.MatchString(f.Value.Type()) {
					continue
				}
				checked++
				for _, text := range texts {
					if err := f.Value.Set(text); err != nil {
						t.Errorf("%s --%s=%s: %v", command.CommandPath(), f.Name, text, err)
					}
				}
			}
		})
		for _, child := range command.Commands() {
			visit(child)
		}
	}
	visit(newShell(t, nil).app.rootCommand())
	if checked < 50 {
		t.Errorf("only %d flags were checked", checked)
	}
}

func TestFlagsHoldTheValuesThatWereSpelled(t *testing.T) {
	for _, c := range []struct{ command, flag, text, want string }{
		{"cancel", "seq", "010", "10"},
		{"bench", "waiting", "1k,2_000", "[1000,2000]"},
		{"run", "dev", "on", "true"},
		{"run", "dev", "No", "false"},
	} {
		command, _, _ := newShell(t, nil).app.rootCommand().Find([]string{c.command})
		err := command.Flags().Set(c.flag, c.text)
		if got := command.Flags().Lookup(c.flag).Value.String(); err != nil || got != c.want {
			t.Errorf("%s --%s=%s is %s, want %s (%v)", c.command, c.flag, c.text, got, c.want, err)
		}
	}
}
