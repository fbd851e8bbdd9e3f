package command

import (
	_ "embed" // for the starter file
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"
)

// starterConfig is the file that init writes.
//
//go:embed starter.yaml
var starterConfig string

func (a *app) initCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "init [--config FILE]",
		Short: "Write a configuration file with the recommended settings",
		Long: `Write a short configuration file with comments. The file defines one queue whose workers and storage
are shared fairly between tenants. The queue has three priority levels, steps, and a history of
ended jobs. Retries last about a day, and a job of a new kind waits up to 15 minutes for a worker
that knows it. When dead letters fill their room, the oldest are dropped.

The sizes need a NATS server with 4 GiB of storage for each queue. Lower them for a smaller server.
On a cluster, also set storage.replicas. An existing file is never overwritten.`,
		Example: `  fairlead init
  fairlead init --config config/fairlead.yaml`,
		Args: cobra.NoArgs,
	}
	path := command.Flags().String("config", "fairlead.yaml", "the file to write")
	command.RunE = func(*cobra.Command, []string) error {
		if *path == "" {
			return usagef("give a configuration file with --config FILE")
		}
		if err := createFile(*path, starterConfig); err != nil {
			return err
		}
		_, err := fmt.Fprintf(a.stdout, "wrote %s; try it with: %s run --dev --config %s\n", *path, selfCommand(), shellQuote(*path))
		return err
	}
	return command
}

// createFile creates a file that contains text. It fails if the file exists, and removes the file again if the write
// fails.
func createFile(path, text string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists, and was not changed: name another file with --config", path)
	}
	if err != nil {
		return err
	}
	_, err = file.WriteString(text)
	if err = errors.Join(err, file.Close()); err != nil {
		_ = os.Remove(path)
	}
	return err
}
