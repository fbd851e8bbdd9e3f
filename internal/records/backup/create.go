package backup

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/wal"
	"github.com/fairlead/fairlead/internal/nats/streamfile"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Create writes a backup into the folder dir, which must be new, empty, or hold an interrupted backup. If the backup
// may have missed jobs, Create still completes it, and returns its summary together with an error.
func (in *Installation) Create(ctx context.Context, dir string) (Summary, error) {
	f := folder(dir)
	draft, err := f.claim()
	if err != nil {
		return Summary{}, fmt.Errorf("the backup failed: %w", err)
	}
	defer draft.Close()
	m := &manifest{Format: manifestFormat, Began: time.Now().UTC(), Prefix: in.config.NATS.Prefix, Bucket: in.names.Bucket()}
	r := &rounds{in: in, folder: f}
	if err = r.save(ctx, m); err == nil {
		err = f.seal(ctx, m, draft)
	}
	if err != nil {
		_ = f.clear() // frees the disk; the next try removes whatever is left
		return Summary{}, fmt.Errorf("the backup failed: %w", err)
	}
	if len(m.Inexact) > 0 {
		return m.summary(), fmt.Errorf("the backup in %s %s. %s. The folder is kept, and can be restored", dir, m.inexactWarning(), r.advice())
	}
	return m.summary(), nil
}

// save copies all streams, writes one file for each, and lists them in the manifest m.
func (r *rounds) save(ctx context.Context, m *manifest) error {
	defer func() {
		for _, c := range r.all {
			c.file.Close()
		}
	}()
	found, err := r.in.listStreams(ctx)
	if err == nil {
		err = r.in.checkComplete(found)
	}
	if err == nil {
		err = r.add(ctx, found)
	}
	if err == nil {
		m.Inexact, err = r.copy(ctx)
	}
	if err == nil {
		m.Streams, err = reconcile(ctx, r.folder, r.all)
	}
	return err
}

// checkComplete returns an error if there are no streams, or if a configured queue has a journal but no stream, because
// its jobs would be missing from the backup. It only warns about a queue that was never set up.
func (in *Installation) checkComplete(streams []stream) error {
	if len(streams) == 0 {
		return fmt.Errorf("NATS has no streams with the prefix %s: check the configuration's server, account and nats.prefix", in.config.NATS.Prefix)
	}
	has := func(name string) bool {
		return slices.ContainsFunc(streams, func(s stream) bool { return s.name == name })
	}
	for _, q := range in.config.Queues {
		switch name := in.names.Stream(q.Name); {
		case has(name):
		case has(in.names.Journal(q.Name)):
			return fmt.Errorf(`queue %s was set up earlier, but NATS cannot find its stream %s. Check the server's log, or run "fairlead setup"`, q.Name, name)
		default:
			in.report("warning: queue %s is not set up, so the backup does not include it", q.Name)
		}
	}
	return nil
}

func (in *Installation) newCopier(ctx context.Context, f folder, s stream) (*copier, error) {
	c := &copier{stream: s, in: in, position: max(s.State.FirstSeq, 1) - 1}
	if s.role == roleJournal && s.State.Messages > 0 {
		if err := retry(ctx, func() error { return c.skipToSnapshot(ctx) }); err != nil {
			return nil, err
		}
	}
	var err error
	if c.file, err = f.create(s.name + rawSuffix); err != nil {
		return nil, err
	}
	c.out = streamfile.NewWriter(in.sparingStore(f, c.file))
	return c, nil
}

// skipToSnapshot makes the copier of a journal skip the old records that a leader no longer needs to recover the
// queue's state.
func (c *copier) skipToSnapshot(ctx context.Context) error {
	last, err := c.in.wire.Read(ctx, c.name, wire.Look{Seq: c.State.LastSeq})
	if err != nil || last == nil {
		return err
	}
	head, err := wal.ReadHead(last.Seq, last.Data)
	c.position = max(c.position+1, head.From) - 1
	return err
}

// copiers holds one copier for each stream, sorted by role.
type copiers []*copier

func (all copiers) find(r role, queue string) *copier {
	if i := slices.IndexFunc(all, func(c *copier) bool { return c.role == r && c.queue == queue }); i >= 0 {
		return all[i]
	}
	return nil
}

// rawEntries returns an iterator over the messages that the copier has written to its temporary file.
func (c *copier) rawEntries(ctx context.Context, f folder) streamfile.Entries {
	return f.entries(ctx, c.name+rawSuffix)
}

func (c *copier) removeRaw(f folder) error { return os.Remove(f.path(c.name + rawSuffix)) }
