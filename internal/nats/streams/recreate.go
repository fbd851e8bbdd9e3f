package streams

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/wal"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// journalReadConcurrency is the number of journal records that are read concurrently.
const journalReadConcurrency = 64

// newJournalRecords is the number of records that initJournal writes to a new journal.
const newJournalRecords = 2

// checkSafeToCreate returns an error if a queue's missing job stream must not be created, because an empty replacement
// could lose jobs. Otherwise it returns the first_seq setting that the lost stream had, or 0 if that is unknown.
//
// If the queue's journal records unfinished jobs, those jobs might still be on an unmounted disk or in a backup. A
// leader that finds an empty stream forgets them, so an operator must allow the creation with --recreate.
func (s *Streams) checkSafeToCreate(ctx context.Context, q config.Queue) (origin uint64, err error) {
	if q.Storage.Type == "memory" {
		return 0, nil // the jobs were in memory, so they cannot be recovered
	}
	state, err := s.readJournal(ctx, q.Name)
	if err == nil && state.Stream != nil {
		origin = state.Stream.Origin
	}
	if s.RecreateAll || slices.Contains(s.Recreate, q.Name) {
		return origin, nil
	}
	command := "fairlead setup --config FILE --recreate " + q.Name
	if err != nil {
		return 0, fmt.Errorf("NATS cannot find the stream. It may have held jobs, but the queue's journal cannot be read to check (%w). If this continues, run %q", err, command)
	}
	if !hasUnfinished(state, origin) {
		return origin, nil
	}
	if _, err := wire.Roughly(s.wire.Stream(ctx, s.names.Stream(q.Name))); err == nil {
		return origin, nil // another agent has just created the stream, and the jobs are new
	}
	return 0, fmt.Errorf("NATS cannot find the stream. The queue had unfinished jobs, so Fairlead does not create an empty replacement. "+
		"The server may have failed to load the stream. Check the server's log, or restore a backup. "+
		"To continue with any jobs that the server can still load, run %q", command)
}

// hasUnfinished reports whether a queue's journal shows any unfinished job. It considers the sequences from origin, the
// job stream's first_seq setting, up to the newest job that the journal mentions.
func hasUnfinished(state *journal.State, origin uint64) bool {
	seq := max(state.Finished.Floor(), origin, 1)
	for seq <= state.Seen.Seq && state.Finished.Has(seq) {
		seq++
	}
	return seq <= state.Seen.Seq || len(state.Out)+len(state.Back) > 0
}

// readJournal returns the state recorded in a queue's journal. The state is empty if the journal does not exist, or if
// this identity may not read it.
func (s *Streams) readJournal(ctx context.Context, queue string) (*journal.State, error) {
	name := s.names.Journal(queue)
	defer s.wire.Optional(rights.Publish, "$JS.API.STREAM.MSG.GET."+name)()
	state, err := s.replayJournal(ctx, name)
	if errors.Is(err, jetstream.ErrStreamNotFound) || errors.Is(err, nats.ErrPermissionViolation) {
		return journal.NewState(), nil
	}
	return state, err
}

// replayJournal reads the records of the named journal stream, and returns the state that they produce.
func (s *Streams) replayJournal(ctx context.Context, name string) (*journal.State, error) {
	stream, err := s.wire.Stream(ctx, name)
	if err != nil {
		return nil, err
	}
	info := stream.CachedInfo()
	if info.State.Msgs == 0 || info.State.LastSeq < info.Config.FirstSeq+newJournalRecords {
		return journal.NewState(), nil
	}
	last, err := s.wire.Read(ctx, name, wire.Look{Seq: info.State.LastSeq})
	if err != nil || last == nil {
		return journal.NewState(), err
	}
	head, err := wal.ReadHead(last.Seq, last.Data)
	if err != nil {
		return nil, err
	}
	recovery := wal.Recover(head.From)
	for from := max(head.From, info.State.FirstSeq); from <= head.Last; from += journalReadConcurrency {
		records := make([]*wire.Stored, min(journalReadConcurrency, head.Last-from+1))
		var reads errgroup.Group
		for i := range records {
			reads.Go(func() (err error) {
				records[i], err = s.wire.Read(ctx, name, wire.Look{Seq: from + uint64(i)})
				return err
			})
		}
		if err := reads.Wait(); err != nil {
			return nil, err
		}
		for _, record := range slices.DeleteFunc(records, func(r *wire.Stored) bool { return r == nil }) {
			if err := recovery.Add(record.Seq, record.Data); err != nil {
				return nil, err
			}
		}
	}
	return recovery.State(), nil
}
