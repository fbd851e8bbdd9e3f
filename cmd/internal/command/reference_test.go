package command

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

//go:generate go test . -run TestTheCommandReferenceIsCurrent -update

const referenceIntroduction = `# Command reference

<!-- Generated from the commands' help by "make docs". Do not edit. -->

This page has the help of every command, as ` + "`fairlead COMMAND --help`" + ` prints it. See also the [exit codes](troubleshooting.md#exit-codes), the [formats of values](values.md), and [how commands find the agent](development.md#how-commands-and-clients-find-the-agent).
`

func TestTheCommandReferenceIsCurrent(t *testing.T) {
	file, want := filepath.Join(repository, "docs/commands-reference.md"), commandReference(t)
	if flag.Lookup("update").Value.String() == "true" { // package golden defines the flag
		if err := os.WriteFile(file, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("%s is stale: run make docs (%v)", file, err)
	}
}

// commandReference returns the manual's page of commands: an index in the groups of "fairlead --help", and each help.
func commandReference(t *testing.T) string {
	t.Helper()
	root := newShell(t, nil).app.rootCommand()
	var index, sections strings.Builder
	for _, group := range append(slices.Clone(root.Groups()), &cobra.Group{Title: "Other commands"}) {
		title := strings.TrimSuffix(group.Title, ":")
		fmt.Fprintf(&index, "\n| %s | |\n| --- | --- |\n", title)
		fmt.Fprintf(&sections, "\n## %s\n", title)
		inGroup := slices.DeleteFunc(slices.Clone(root.Commands()), func(c *cobra.Command) bool { return c.GroupID != group.ID })
		for _, command := range withSubcommands(inGroup) {
			path := command.CommandPath()
			words := strings.Fields(path)
			fmt.Fprintf(&index, "| [`%s`](#%s) | %s |\n", strings.Join(words[1:], " "), strings.Join(words, "-"), command.Short)
			fmt.Fprintf(&sections, "\n### %s\n\n%s", path, asCodeBlock(newShell(t, nil).mustRun(0, append(words[1:], "--help")...)))
		}
	}
	return referenceIntroduction + index.String() + sections.String()
}

// withSubcommands returns the commands that are not hidden, each followed by its subcommands.
func withSubcommands(commands []*cobra.Command) (all []*cobra.Command) {
	for _, command := range commands {
		if !command.Hidden {
			all = append(append(all, command), withSubcommands(command.Commands())...)
		}
	}
	return all
}

// asCodeBlock indents text. The tests of the manual would run a fenced block, and TestExamplesParse checks these examples.
func asCodeBlock(text string) string {
	var block strings.Builder
	for line := range strings.Lines(text) {
		block.WriteString(strings.TrimRight("    "+line, " \n") + "\n")
	}
	return block.String()
}
