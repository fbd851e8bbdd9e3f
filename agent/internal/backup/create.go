package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/wal"
	"github.com/fairlead/fairlead/internal/streamfile"
)

const (
	// mostRounds bounds the search for a round that misses nothing.
	mostRounds = 12
	// leastRounds are done even if they do not get shorter, as happens when publishers are faster than the backup.
	leastRounds = 4
)

// Create writes a backup into a folder. The folder must be new or empty, or hold an interrupted backup.
func (in *Installation) Create(ctx context.Context, dir string) (Summary, error) {
	f := folder(dir)
	draft, err := f.claim()
	if err != nil {
		return Summary{}, fmt.Errorf("the backup failed: %w", err)
	}
	defer draft.Close()
	m := &manifest{Format: manifestFormat, Began: time.Now().UTC(), Prefix: in.config.NATS.Prefix, Bucket: in.names.Bucket()}
	if m.Streams, err = in.save(ctx, f); err == nil {
		err = f.seal(ctx, m, draft)
	}
	if err != nil {
		_ = f.clear() // frees the disk; the next try removes whatever is left
		return Summary{}, fmt.Errorf("the backup failed: %w", err)
	}
	return m.summary(), nil
}

// save writes the file of each stream.
func (in *Installation) save(ctx context.Context, f folder) ([]saved, error) {
	streams, err := in.streams(ctx)
	if err == nil {
		err = in.checkComplete(streams)
	}
	if err != nil {
		return nil, err
	}
	var all copiers
	defer func() {
		for _, c := range all {
			c.file.Close()
		}
	}()
	for _, s := range streams {
		c, err := in.newCopier(ctx, f, s)
		if err != nil {
			return nil, fmt.Errorf("stream %s cannot be copied: %w", s.name, err)
		}
		all = append(all, c)
	}
	if err := all.copy(ctx); err != nil {
		return nil, err
	}
	return reconcile(ctx, f, all)
}

// checkComplete refuses an installation that lacks a stream whose absence may hide jobs.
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
		if err := persist(ctx, func() error { return c.skipToSnapshot(ctx) }); err != nil {
			return nil, err
		}
	}
	var err error
	if c.file, err = f.create(s.name + rawSuffix); err != nil {
		return nil, err
	}
	c.out = streamfile.NewWriter(c.file)
	return c, nil
}

// skipToSnapshot leaves out the records of a journal that recovery does not need.
func (c *copier) skipToSnapshot(ctx context.Context) error {
	last, err := c.in.wire.Read(ctx, c.name, wire.Look{Seq: c.State.LastSeq})
	if err != nil || last == nil {
		return err
	}
	head, err := wal.ReadHead(last.Seq, last.Data)
	c.position = max(c.position+1, head.From) - 1
	return err
}

// copiers are those of all streams, in the order of their roles.
type copiers []*copier

// copy runs the rounds that the package comment describes, and closes the files.
func (all copiers) copy(ctx context.Context) error {
	var previous time.Duration
	for round := 1; round <= mostRounds; round++ {
		began := time.Now()
		if err := all.pass(ctx, roleJournal, roleBucket, roleOther, roleDead, roleDelayed, roleQueue); err != nil {
			return err
		}
		took := time.Since(began)
		if all.exact() || round >= leastRounds && took > reportEvery && took > previous {
			break
		}
		previous = took
		if round == 1 { // long histories must not stretch the time between the last two rounds
			if err := all.pass(ctx, roleHistory); err != nil {
				return err
			}
		}
	}
	err := all.pass(ctx, roleDead, roleHistory)
	for _, c := range all {
		err = errors.Join(err, c.out.Finish(), c.file.Close())
	}
	return err
}

// pass copies the new messages of the streams with some roles, in that order.
func (all copiers) pass(ctx context.Context, roles ...role) error {
	for _, r := range roles {
		for _, c := range all {
			if c.role != r {
				continue
			}
			if err := c.pass(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// exact reports whether the latest round has copied every job that was stored since the previous one.
func (all copiers) exact() bool {
	return !slices.ContainsFunc(all, func(c *copier) bool {
		return c.missed && (c.role == roleQueue || c.role == roleDelayed || c.role == roleDead)
	})
}

func (all copiers) find(r role, queue string) *copier {
	if i := slices.IndexFunc(all, func(c *copier) bool { return c.role == r && c.queue == queue }); i >= 0 {
		return all[i]
	}
	return nil
}

// raw reads what the copier has written.
func (c *copier) raw(ctx context.Context, f folder) streamfile.Entries {
	return f.entries(ctx, c.name+rawSuffix)
}

func (c *copier) removeRaw(f folder) error { return os.Remove(f.path(c.name + rawSuffix)) }
