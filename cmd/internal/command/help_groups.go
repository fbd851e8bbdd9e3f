package command

import (
	"slices"

	"github.com/spf13/cobra"
)

// helpGroups lists the sections of "fairlead --help", which group the commands by task.
var helpGroups = []struct {
	title    string
	commands []string
}{
	{"Run an agent:", []string{"init", "run", "demo"}},
	{"Publish and work:", []string{"publish", "emit", "signal", "work", "pull", "snooze"}},
	{"Inspect queues and jobs:", []string{"status", "top", "dashboard", "queues", "peek", "job", "jobs", "workers"}},
	{"Manage queues and jobs:", []string{"pause", "resume", "wake", "rerun", "weight", "cancel", "purge", "dead", "delayed", "schedules"}},
	{"Manage tenants:", []string{"tenant", "plan", "erase"}},
	{"Configure and deploy:", []string{"validate", "schema", "permissions", "setup", "nats-server", "outbox", "backup", "store", "replay"}},
	{"Probes and hooks:", []string{"health", "wait", "drain"}},
}

// groupCommands assigns root's subcommands to the sections in helpGroups. Cobra lists all others under "Additional
// Commands".
func groupCommands(root *cobra.Command) {
	for _, g := range helpGroups {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title})
		for _, command := range root.Commands() {
			if slices.Contains(g.commands, command.Name()) {
				command.GroupID = g.title
			}
		}
	}
}
