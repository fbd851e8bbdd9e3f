package command

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/cmd/internal/backup"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/shareddisk"
)

// defaultSkip is the default of "backup skip --by". It exceeds the number of jobs that most queues receive between two
// backups. It is also small enough that a queue's journal can span the gaps of many restores.
const defaultSkip = 100_000_000

func (a *app) backupCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "backup create|restore|merge|skip",
		Short: "Back up an installation, or restore it",
		Long: `"backup create" copies all of Fairlead's data from NATS to a folder. "backup restore" restores that
data. See docs/backup.md for the procedure.

You need "backup merge" and "backup skip" only if you make backups with the NATS tool instead ("nats
backup stream"). These two commands work only on backups from nats-server 2.15 or later.`,
		Example: `  fairlead backup create backups/monday --config fairlead.yaml
  fairlead backup restore backups/monday --config fairlead.yaml`,
	}
	command.AddCommand(a.backupCreateCommand(), a.backupRestoreCommand(), a.backupMergeCommand(), a.backupSkipCommand())
	return command
}

func (a *app) backupCreateCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "create DIR --config FILE",
		Short: "Save all jobs, results and settings while agents run",
		Long: `Save Fairlead's data into the folder DIR. The backup contains every NATS stream whose name starts
with your nats.prefix setting. The backup also contains the key-value bucket in which the agents
keep their shared state. Agents can keep running during the backup. Every job that was accepted
before the backup began is included. To achieve that under load, the agents keep finished jobs for a
few seconds. If the backup may still be incomplete, the command keeps the folder, says why, and
exits with 1.

DIR must be a new folder, an empty folder, or the folder of an interrupted backup. "fairlead
permissions --backup" lists the NATS permissions that this command needs.

For an embedded server, run the command on the agent's host, as the agent's user. If DIR is on the
same disk as the server's store_dir, the backup leaves 256 MiB free for jobs. If there is too little
disk space for that, the command removes its files, estimates how much more space it needs, and
exits with 73.`,
		Example: `  fairlead backup create backups/monday --config fairlead.yaml`,
		Args:    cobra.ExactArgs(1),
	}
	path := command.Flags().String("config", "", "path of the configuration file")
	command.RunE = func(command *cobra.Command, args []string) error {
		return a.runBackup(command.Context(), *path, args[0], "saved", func(ctx context.Context, cfg *config.Config) (agent.BackupSummary, error) {
			return agent.CreateBackup(ctx, cfg, args[0], a.printProgress)
		})
	}
	return command
}

func (a *app) backupRestoreCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "restore DIR --config FILE",
		Short: "Restore a backup while all agents are stopped",
		Long: `Restore the backup in the folder DIR onto the configured NATS servers. Stop all agents first. If the
streams already hold jobs, you must pass --replace. The streams get their replicas, size limits and
deduplication windows from the configuration.

The command changes nothing if the backup is unfinished or damaged. It also changes nothing if the
streams would exceed a limit that NATS reports, or the free disk space of an embedded server.

If a restore is interrupted, run it again before you start agents. "fairlead permissions --restore"
lists the NATS permissions that this command needs.`,
		Example: `  fairlead backup restore backups/monday --config fairlead.yaml
  fairlead backup restore backups/monday --config fairlead.yaml --replace`,
		Args: cobra.ExactArgs(1),
	}
	path := command.Flags().String("config", "", "path of the configuration file")
	replace := command.Flags().Bool("replace", false, "overwrite streams that hold jobs; the jobs published since the backup are deleted")
	command.RunE = func(command *cobra.Command, args []string) error {
		return a.runBackup(command.Context(), *path, args[0], "restored", func(ctx context.Context, cfg *config.Config) (agent.BackupSummary, error) {
			return agent.RestoreBackup(ctx, cfg, args[0], *replace, a.printProgress)
		})
	}
	return command
}

// runBackup loads the configuration at path, runs operation (a backup or a restore of dir), and prints a summary. A
// signal cancels the operation. verb is the summary's word for the operation, such as "saved".
func (a *app) runBackup(ctx context.Context, path, dir, verb string, operation func(context.Context, *config.Config) (agent.BackupSummary, error)) error {
	cfg, err := a.loadConfig(path)
	if err != nil {
		return err
	}
	ctx, stop := a.untilSignal(ctx)
	defer stop()
	summary, err := operation(ctx, cfg)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("the command did not finish (%w): run the command again", context.Cause(ctx))
	} else if err != nil {
		if short, ok := errors.AsType[*shareddisk.ShortfallError](err); ok {
			fmt.Fprintf(a.stdout, "%s: needs another %d MiB\n", dir, short.MiB) // deploy/systemd/backup.sh reads this line
		}
		return err
	}
	_, err = fmt.Fprintf(a.stdout, "%s: %s %s with %s, as of %s\n",
		dir, verb, countOf(summary.Streams, "stream"), countOf(int(summary.Messages), "message"), summary.Began.Format(time.RFC3339))
	return err
}

func (a *app) printProgress(line string) { fmt.Fprintln(a.stderr, line) }

func (a *app) backupMergeCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "merge FIRST SECOND TARGET",
		Short: "Merge two backups of a queue's delayed jobs, so that no job is missed",
		Long: `Merge two backups of a queue's delayed jobs. You need this command only if you make backups with
"nats backup stream".

Delayed jobs are stored in the stream FL_DELAY_<queue>. If a job becomes due while you back up that
stream, the backup can miss the job. To include such jobs, back up the stream twice in a row, into
the folders FIRST and SECOND. Then back up the queue's main stream. This command merges FIRST and
SECOND into the new folder TARGET.`,
		Example: `  fairlead backup merge first second backup/delayed`,
		Args:    cobra.ExactArgs(3),
		RunE: func(_ *cobra.Command, args []string) error {
			added, err := backup.Merge(args[0], args[1], args[2])
			if err == nil {
				fmt.Fprintf(a.stderr, "wrote %s; jobs added from the second backup: %d\n", args[2], added)
			}
			return err
		},
	}
}

func (a *app) backupSkipCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "skip SOURCE TARGET",
		Short: "Prevent a restored queue from reusing sequence numbers",
		Long: `Every job gets a sequence number when it is published. Restoring a backup made with "nats backup
stream" sets the numbering back, so a number could be used twice. This command prevents that by
making the restored queue skip ahead.

SOURCE is a backup of the stream FL_Q_<queue>. The command copies SOURCE into the new folder TARGET,
which you then restore. For example, if the backup ends at number 500 and you pass --by 1000, the
next job gets number 1501.

Skip more numbers than the queue has used since the backup. If you restore the same backup again,
add the amount that you skipped before. For example, to skip 1000 more after --by 1000, pass --by
2000.`,
		Example: `  fairlead backup skip backup/queue restore/queue
  fairlead backup skip backup/queue restore/queue-again --by 200000000`,
		Args: cobra.ExactArgs(2),
	}
	by := new(uint64(defaultSkip))
	command.Flags().Var(uint64Flag{by, parseAmount}, "by", "how many sequence numbers to skip")
	command.RunE = func(_ *cobra.Command, args []string) error {
		if *by == 0 || *by > backup.MaxSkip {
			return usagef("--by must be from 1 to %d", backup.MaxSkip)
		}
		next, err := backup.Skip(args[0], args[1], *by)
		if err == nil {
			fmt.Fprintf(a.stderr, "wrote %s; after its restore, the next job gets the sequence number %d\n", args[1], next)
		}
		return err
	}
	return command
}
