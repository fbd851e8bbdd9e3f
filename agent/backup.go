package agent

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/broker/embedded"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/backup"
	"github.com/fairlead/fairlead/config"
)

// BackupSummary says when a backup began, and how many streams and messages it holds.
type BackupSummary = backup.Summary

// CreateBackup saves all streams under the configuration's prefix, and its bucket, into a folder. Agents can keep running. The folder must
// be new or empty, or hold an interrupted backup. progress gets lines for the operator.
//
// Without an error, the backup holds everything that was accepted before it began. If that cannot be shown, the folder is still
// completed and the summary is returned, together with an error that says so.
func CreateBackup(ctx context.Context, cfg *config.Config, dir string, progress func(line string)) (BackupSummary, error) {
	if e := cfg.NATS.Embedded; e != nil && embedded.InUse(e.StoreDir) {
		_, port, _ := net.SplitHostPort(e.Listen)
		if port == "" || port == "0" {
			return BackupSummary{}, fmt.Errorf("an agent is using the store %s, and the backup cannot connect to its embedded NATS server: set nats.embedded.listen, or stop the agent", e.StoreDir)
		}
		remote := *cfg
		remote.NATS.Embedded, remote.NATS.URLs = nil, config.URLs{"nats://" + localAddress(e.Listen)}
		cfg = &remote
	}
	return withInstallation(ctx, cfg, progress, "--backup", func(in *backup.Installation) (BackupSummary, error) { return in.Create(ctx, dir) })
}

// localAddress returns the address at which this machine reaches a listener.
func localAddress(listen string) string {
	host, port, _ := net.SplitHostPort(listen)
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}

// RestoreBackup restores a folder of [CreateBackup]. It changes nothing if the backup is incomplete or damaged, if an agent is running,
// if NATS is known to have no room for it, or if a stream holds jobs and replace is false. After any other error, call it again before agents start.
func RestoreBackup(ctx context.Context, cfg *config.Config, dir string, replace bool, progress func(line string)) (BackupSummary, error) {
	progress("checking " + dir)
	verified, err := backup.Verify(ctx, dir)
	if err != nil {
		return BackupSummary{}, fmt.Errorf("%w; nothing was changed", err)
	}
	if e := cfg.NATS.Embedded; e != nil && embedded.InUse(e.StoreDir) {
		return BackupSummary{}, fmt.Errorf("an agent is using the store %s: stop the agent before you restore; nothing was changed", e.StoreDir)
	}
	return withInstallation(ctx, cfg, progress, "--restore", func(in *backup.Installation) (BackupSummary, error) { return in.Restore(ctx, verified, replace) })
}

// withInstallation connects for one operation. flag is the one with which "fairlead permissions" lists what the operation needs.
func withInstallation(ctx context.Context, cfg *config.Config, progress func(string), flag string, operation func(*backup.Installation) (BackupSummary, error)) (BackupSummary, error) {
	client, err := connectOnce(ctx, cfg, hclog.NewNullLogger())
	if err != nil {
		return BackupSummary{}, err
	}
	defer client.Close()
	summary, err := operation(backup.New(client.Wire(), client.Streams, cfg, progress))
	if refusal, ok := errors.AsType[*wire.NotPermittedError](err); ok {
		bare := wire.NotPermittedError{Direction: refusal.Direction, Subject: refusal.Subject} // without the advice for agents
		err = fmt.Errorf("%s; \"fairlead permissions %s\" lists the permissions that the configured queues need", bare.Sentence(), flag)
	}
	return summary, err
}
