package agent

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/shareddisk"
	"github.com/fairlead/fairlead/internal/nats/embedded"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/backup"
	"github.com/fairlead/fairlead/internal/service/store"
)

// BackupSummary says when a backup began, and how many streams and messages it holds.
type BackupSummary = backup.Summary

// CreateBackup saves the coordination bucket and all streams with the configured prefix into the folder dir. Agents can
// keep running. The folder must be new or empty, or hold an interrupted backup. The progress callback receives status
// lines for the operator.
//
// If the error is nil, the backup holds everything that was accepted before the backup began. If CreateBackup cannot
// verify this, it still finishes writing the backup, and returns the summary together with an error that says so.
//
// On the disk of an embedded store, CreateBackup fails before it takes the room that new jobs need.
func CreateBackup(ctx context.Context, cfg *config.Config, dir string, progress func(line string)) (BackupSummary, error) {
	client, err := connectBesideAgent(ctx, cfg, "there is nothing to back up")
	if err != nil {
		return BackupSummary{}, err
	}
	defer client.Close()
	summary, err := backup.New(client.Wire(), client.Streams, store.WithFolder(cfg), progress).Create(ctx, dir)
	if errors.Is(err, shareddisk.ErrReserved) { // only beside an embedded store
		if bytes, interrupted := store.FolderOf(cfg.NATS.Embedded).BackupShortfall(ctx); interrupted == nil {
			err = shareddisk.WithShortfall(err, bytes)
		}
	}
	return summary, adviseOnPermissions(err, "--backup")
}

// RestoreBackup restores the backup that [CreateBackup] wrote to dir. It fails without changing anything in these
// cases:
//
//   - The backup is incomplete or damaged.
//   - An agent is running.
//   - NATS, or the disk of an embedded server, is known to lack the space.
//   - An existing stream holds jobs, and the replace argument is false.
//
// After any other error, call RestoreBackup again before starting agents.
func RestoreBackup(ctx context.Context, cfg *config.Config, dir string, replace bool, progress func(line string)) (BackupSummary, error) {
	progress("checking " + dir)
	verified, err := backup.Verify(ctx, dir)
	if err != nil {
		return BackupSummary{}, fmt.Errorf("%w; nothing was changed", err)
	}
	if e := cfg.NATS.Embedded; e != nil {
		switch folder := store.FolderOf(e); {
		case embedded.InUse(string(folder)):
			return BackupSummary{}, fmt.Errorf("an agent is using the store %s: stop the agent before you restore; nothing was changed", folder)
		case folder.IsEmpty():
			progress("creating a new, empty store in " + string(folder))
		default:
			progress("restoring into the store " + string(folder))
		}
	}
	cfg = verified.ForRestore(store.WithFolder(cfg))
	client, err := connectOnce(ctx, cfg, hclog.NewNullLogger(), nil)
	if err != nil {
		return BackupSummary{}, err
	}
	installation := backup.New(client.Wire(), client.Streams, cfg, progress)
	summary, err := installation.Restore(ctx, verified, replace)
	client.Close()
	if unsynced := installation.SyncStore(); unsynced != nil && err == nil {
		return BackupSummary{}, fmt.Errorf("%w; the restore is incomplete, so run it again with --replace before you start agents", unsynced)
	}
	return summary, adviseOnPermissions(err, "--restore")
}

// adviseOnPermissions returns err, unless NATS has denied a permission. The error then tells the operator to run
// "fairlead permissions" with the given flag, such as --backup.
func adviseOnPermissions(err error, flag string) error {
	if refusal, ok := errors.AsType[*wire.NotPermittedError](err); ok {
		bare := wire.NotPermittedError{Direction: refusal.Direction, Subject: refusal.Subject} // without the advice for agents
		return fmt.Errorf("%s; \"fairlead permissions %s\" lists the permissions that the configured queues need", bare.Sentence(), flag)
	}
	return err
}
