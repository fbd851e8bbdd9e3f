package world

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Append writes a record to the queue's journal, and passes the record's sequence to done. The write succeeds only if
// the journal's last record has the given sequence.
func (w *World) Append(last uint64, record []byte, done func(uint64, error)) {
	m := &nats.Msg{Subject: w.Names.JournalSubject(w.name), Data: append([]byte(nil), record...), Header: wire.ExpectLast(last)}
	if !w.Wire.Fits(m) {
		w.loop.Post(func() { done(0, leader.ErrTooLarge) })
		return
	}
	w.Wire.Writes.Do(m, func(answer *nats.Msg, err error) {
		var ack wire.PubAck
		if err == nil {
			err = json.Unmarshal(answer.Data, &ack)
		}
		if err == nil && ack.Error != nil {
			switch ack.Error.ErrCode {
			case 10071:
				err = leader.ErrRefused
			case 10164:
				err = leader.ErrBusy
			case 10002, 10023, 10028, 10047:
				err = leader.ErrNoRoom
				w.Delays.GiveRoom(w.name)
			case 10054:
				err = leader.ErrTooLarge
			case 10077:
				err = classifyStoreError(ack.Error.Description)
			default:
				err = errors.New(ack.Error.Description)
			}
		}
		w.loop.Post(func() { done(ack.Sequence, streamError(err)) })
	})
}

// classifyStoreError converts JetStream's error 10077 into an error of package leader. JetStream uses that code for two
// problems, which only the description tells apart. A stream limit becomes leader.ErrAtLimit, and a failing disk
// becomes leader.ErrNoRoom.
func classifyStoreError(description string) error {
	kind := leader.ErrNoRoom
	if strings.HasPrefix(description, "maximum ") {
		kind = leader.ErrAtLimit
	}
	return fmt.Errorf("%w (%s)", kind, description)
}

// Last reads the last record of the queue's journal, and passes it and its sequence to done. The record is nil if the
// journal is empty.
func (w *World) Last(done func([]byte, uint64, error)) {
	w.getMessage(w.Names.Journal(w.name), wire.Look{Last: w.Names.JournalSubject(w.name)}, func(s *wire.Stored, err error) { passRecord(s, err, done) })
}

// Next reads the first journal record that follows the given sequence, and passes it and its sequence to done. The
// record is nil if there is none.
func (w *World) Next(after uint64, done func([]byte, uint64, error)) {
	w.getMessage(w.Names.Journal(w.name), wire.Look{Seq: after + 1, Filter: w.Names.JournalSubject(w.name)}, func(s *wire.Stored, err error) { passRecord(s, err, done) })
}

func passRecord(s *wire.Stored, err error, done func([]byte, uint64, error)) {
	if s == nil {
		done(nil, 0, err)
		return
	}
	done(s.Data, s.Seq, err)
}

// recordReadConcurrency is how many journal records are read in parallel. Each can be half a megabyte.
const recordReadConcurrency = 64

// Records reads a batch of consecutive journal records from the start of the given range of sequences, and passes them
// to done. The range includes both ends. If the first record of the range is gone, Records reads only the next one that
// exists.
func (w *World) Records(from, to uint64, done func([]leader.Raw, error)) {
	var records []leader.Raw
	w.runInBackground(func(err error) { done(records, streamError(err)) }, func(ctx context.Context) (err error) {
		if from > 0 {
			records, err = w.readConsecutiveRecords(ctx, from, to)
		}
		if len(records) > 0 || err != nil {
			return err
		}
		s, err := w.Wire.Read(ctx, w.Names.Journal(w.name), wire.Look{Seq: max(from, 1), Filter: w.Names.JournalSubject(w.name)})
		if s != nil && s.Seq <= to {
			records = []leader.Raw{{Seq: s.Seq, Data: s.Data, At: s.Time}}
		}
		return err
	})
}

// readConsecutiveRecords reads the journal records at the start of the given range of sequences. It reads up to
// recordReadConcurrency of them, in parallel. If a record is missing, it returns only the records before that one.
func (w *World) readConsecutiveRecords(ctx context.Context, from, to uint64) (records []leader.Raw, err error) {
	list := make([]*wire.Stored, min(to-from+1, recordReadConcurrency))
	errs := make([]error, len(list))
	var reads sync.WaitGroup
	for i := range list {
		reads.Go(func() { list[i], errs[i] = w.Wire.Read(ctx, w.Names.Journal(w.name), wire.Look{Seq: from + uint64(i)}) })
	}
	reads.Wait()
	for i, s := range list {
		if s == nil {
			return records, errs[i]
		}
		records = append(records, leader.Raw{Seq: from + uint64(i), Data: s.Data, At: s.Time})
	}
	return records, nil
}

// Trim purges the journal records that come before the given sequence.
func (w *World) Trim(before uint64, done func(error)) {
	w.runInBackground(done, func(ctx context.Context) error {
		_, err := w.Wire.Purge(ctx, w.Names.Journal(w.name), before, "")
		return err
	})
}

// MakeJournal creates the stream for the queue's journal if that stream is missing. It fails if the agent runs with
// --no-setup.
func (w *World) MakeJournal(done func(error)) {
	w.runInBackground(done, func(ctx context.Context) error {
		if w.Streams.Fixed {
			return errors.New("this agent may not create streams, because it runs with --no-setup: run fairlead setup")
		}
		return w.Streams.EnsureJournal(ctx, w.def())
	})
}

// runInBackground runs a blocking function on a new goroutine, with a timeout. It then passes the function's error to
// done, on the event loop.
func (w *World) runInBackground(done func(error), do func(context.Context) error) {
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
		defer cancel()
		err := do(ctx)
		w.loop.Post(func() { done(err) })
	}()
}
