package command

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/cmd/internal/backup"
)

// usualSkip is more jobs than most queues get between two backups, and small enough for a journal to span many restores.
const usualSkip = 100_000_000

func (a *app) backupCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "backup merge|skip",
		Short: "Complete a backup of delayed jobs, or prepare a queue's backup for a restore",
		Long: `Rewrite folders that "nats backup stream" has made from nats-server 2.15 or later. The result is a new folder for
"nats backup restore stream". Nothing is connected to. docs/nats.md has the whole procedure.`,
		Example: `  fairlead backup merge first second backup/delayed
  fairlead backup skip backup/queue restore/queue`,
	}
	command.AddCommand(a.backupMergeCommand(), a.backupSkipCommand())
	return command
}

func (a *app) backupMergeCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "merge FIRST SECOND TARGET",
		Short: "Add the delayed jobs that fell due during a backup",
		Long: `A backup of FL_DELAY_<queue> misses the jobs that fall due while it runs. Back the stream up twice, one after the other, and
merge the folders FIRST and SECOND into the new folder TARGET. Back up the queue's stream after both.`,
		Example: `  fairlead backup merge first second backup/delayed`,
		Args:    cobra.ExactArgs(3),
		RunE: func(_ *cobra.Command, args []string) error {
			added, err := backup.Merge(args[0], args[1], args[2])
			if err == nil {
				fmt.Fprintf(a.errs, "wrote %s; jobs added from the second backup: %d\n", args[2], added)
			}
			return err
		},
	}
}

func (a *app) backupSkipCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "skip SOURCE TARGET",
		Short: "Keep a restored queue from giving sequences again",
		Long: `A restored queue would give new jobs the sequences of those that were published after its backup, and an old receipt would name
another job. Copy SOURCE, a backup of FL_Q_<queue>, into the new folder TARGET, with a last sequence that is higher by --by.

Skip more sequences than the queue has used since the backup. If you restore the same backup again, that includes the earlier skip.`,
		Example: `  fairlead backup skip backup/queue restore/queue
  fairlead backup skip backup/queue restore/queue-again --by 200000000`,
		Args: cobra.ExactArgs(2),
	}
	by := command.Flags().Uint64("by", usualSkip, "how many sequences to skip")
	command.RunE = func(_ *cobra.Command, args []string) error {
		if *by == 0 || *by > backup.MostSkipped {
			return usagef("--by must be 1 to %d", backup.MostSkipped)
		}
		next, err := backup.Skip(args[0], args[1], *by)
		if err == nil {
			fmt.Fprintf(a.errs, "wrote %s; after its restore, the next job gets the sequence %d\n", args[1], next)
		}
		return err
	}
	return command
}
