package command

import (
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/rights"
)

func (a *app) permissionsCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "permissions --config FILE",
		Short: "Print the NATS permissions that an agent needs",
		Long: `Print the minimum NATS permissions that an agent needs for this configuration. These permissions do
not allow creating streams, so they suit an agent that runs with --no-setup. With --setup, print the
permissions for "fairlead setup", which creates the streams. With --backup, print the permissions
for "fairlead backup create". With --restore, print the permissions for "fairlead backup restore".

If an agent creates its own streams, it also needs the permissions that --setup prints. Merge the
two lists of permissions into one list. If a NATS user has two lists, nats-server uses only the last
one.

The permissions contain the names of your queues, and the nats.prefix and coordination.bucket
settings. If you change any of these, print the permissions again. This command does not connect to
NATS.`,
		Example: `  fairlead permissions --config fairlead.yaml > agent.conf             # for nats-server's configuration
  fairlead permissions --config fairlead.yaml --setup > setup.conf
  fairlead permissions --config fairlead.yaml -o json                  # for a user's JWT`,
		Args: cobra.NoArgs,
	}
	path := command.Flags().String("config", "", "path of the configuration file")
	setup := command.Flags().Bool("setup", false, "print the permissions for \"fairlead setup\"")
	backup := command.Flags().Bool("backup", false, "print the permissions for \"fairlead backup create\"")
	restore := command.Flags().Bool("restore", false, "print the permissions for \"fairlead backup restore\"")
	leaf := command.Flags().Bool("leaf", false, "add the permissions for reaching JetStream through a leaf node or a gateway; setting nats.domain implies this flag")
	format := addOutputFlag(command, "conf", "json")
	command.RunE = func(*cobra.Command, []string) error {
		if *setup && (*backup || *restore) || *backup && *restore {
			return usagef("choose one of --setup, --backup and --restore")
		}
		cfg, err := a.loadConfig(*path)
		if err != nil {
			return err
		}
		n := names.New(cfg.NATS.Prefix, cfg.Coordination.Bucket)
		list := slices.Concat(rights.OfAgent(n, cfg.Queues), rights.ForFlowControlV2(n), rights.ForTopics(n), rights.ForSources(cfg.Queues))
		list = append(list, rights.ForFullStore(n)...)
		list = append(list, rights.ForFormerDeadLetters(n, cfg.Queues)...)
		list = append(list, rights.ForSchedules(n, cfg.Queues)...)
		list = append(list, rights.ForEmitting(n, cfg)...)
		if *leaf || cfg.NATS.Domain != "" {
			list = append(list, rights.BehindLeaf(n, cfg.Queues)...)
		}
		switch {
		case *setup:
			list = slices.Concat(rights.OfSetup(n, cfg.Queues), rights.ForScheduleSetup(n, cfg.Queues), rights.ForEmittingSetup(n, cfg), rights.ForSyncCheck(n))
		case *backup:
			list = rights.OfBackup(n, cfg.Queues)
		case *restore:
			list = rights.OfRestore(n, cfg.Queues)
		case !cfg.Coordination.Lead:
			list = append(rights.Following(list), rights.ForPayloads(n, cfg.Queues)...)
		}
		list = rights.InDomain(list, names.Domain(cfg.NATS.Domain))
		return printResult(a, format, toUserPermissions(list), func(w io.Writer, _ userPermissions) { printPermissions(w, list) })
	}
	return command
}

// printPermissions writes list as a "permissions" block for nats-server's configuration file.
func printPermissions(w io.Writer, list []rights.Permission) {
	widest := 0
	for _, p := range list {
		widest = max(widest, len(p.Subject))
	}
	fmt.Fprintln(w, "permissions: {")
	for _, direction := range []rights.Direction{rights.Publish, rights.Subscribe} {
		fmt.Fprintf(w, "  %s: [\n", direction)
		for _, p := range list {
			if p.Direction == direction {
				fmt.Fprintf(w, "    %-*s  # %s\n", widest+2, `"`+p.Subject+`"`, p.For)
			}
		}
		fmt.Fprintln(w, "  ]")
	}
	fmt.Fprintln(w, "}")
}

// userPermissions holds NATS permissions in the JSON layout of a user JWT: {"pub": {"allow": [...]}, "sub": {"allow":
// [...]}}.
type userPermissions map[string]map[string][]string

func toUserPermissions(list []rights.Permission) userPermissions {
	all := userPermissions{"pub": {}, "sub": {}}
	for _, p := range list {
		direction := all["pub"]
		if p.Direction == rights.Subscribe {
			direction = all["sub"]
		}
		direction["allow"] = append(direction["allow"], p.Subject)
	}
	return all
}
