package command

import (
	_ "embed" // for the starter file
	"errors"
	"fmt"
	"io/fs"
	"regexp"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/internal/base/durable"
)

// starterConfig is the file that init writes.
//
//go:embed starter.yaml
var starterConfig string

// natsSection matches the nats section of starterConfig.
var natsSection = regexp.MustCompile(`(?m)^nats:\n(  .*\n)+`)

// embeddedSections replaces natsSection under --embedded. The .deb and .rpm packages write their file that way, so the
// folder is the one that deploy/systemd/fairlead.service provides.
const embeddedSections = `nats:
  embedded:                          # a NATS server inside the agent, for one host
    store_dir: /var/lib/fairlead     # the agent's user must be able to write here
    sync_interval: always            # a confirmed job survives a power cut

log: {format: text}
`

func (a *app) initCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "init [--embedded] [--config FILE]",
		Short: "Write a configuration file with the recommended settings",
		Long: `Write a short configuration file that gives every queue the preset "recommended". Such a queue
shares its workers and its storage fairly between tenants. It has three priority levels, steps,
schedules, and a history of ended jobs. Retries last about a day. "fairlead validate --expand"
prints all its settings.

Dead letters are kept for 30 days. If they run out of capacity, a dead letter can be dropped as
early as seven days after the job's last failure. To prevent that, set dead_letters.overflow to
"wait".

The configuration has one queue, "default". To add a queue, list its name under "queues".

Each queue needs 4 GiB of a NATS server's storage limit. For a smaller server, set storage.size under
defaults. On a cluster, each queue gets three replicas. An existing file is never overwritten.

With --embedded, the agent needs no NATS server. It stores the jobs in /var/lib/fairlead, and syncs
every write. The Debian and RPM packages install this file. See docs/one-host.md.`,
		Example: `  fairlead init
  fairlead init --embedded
  fairlead init --config config/fairlead.yaml`,
		Args: cobra.NoArgs,
	}
	path := command.Flags().String("config", "fairlead.yaml", "the file to write")
	embedded := command.Flags().Bool("embedded", false, "store the jobs on this host, in a NATS server inside the agent")
	command.RunE = func(*cobra.Command, []string) error {
		if *path == "" {
			return usagef("give a configuration file with --config FILE")
		}
		text := starterConfig
		if *embedded {
			text = natsSection.ReplaceAllLiteralString(text, embeddedSections)
		}
		if err := createFile(*path, text); err != nil {
			return err
		}
		_, err := fmt.Fprintf(a.stdout, "wrote %s; try it with: %s run --dev --config %s\n", *path, selfCommand(), shellQuote(*path))
		return err
	}
	return command
}

// createFile creates a file that contains text, and syncs it and its folder. It fails if the file exists, and removes the
// file again if the write fails.
func createFile(path, text string) error {
	err := durable.Create(path, []byte(text), 0o644)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists, and was not changed: name another file with --config", path)
	}
	return err
}
