package delays

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/config"
)

// JetStream suppresses an id for the dedup window, also when its message was deleted. So a cancellation leaves a mark: an empty message
// on gone.<hash of tenant and id>. A publisher that is told "duplicate", and finds a mark newer than the first message, stores its
// message under an id made of the mark's sequence. All publishers find the same mark, so they still suppress each other.

const (
	goneToken = "gone"
	againMark = "=again:"
)

func (d *Delays) markSubject(queue, token, id string) string {
	sum := sha256.Sum256([]byte(token + ":" + id))
	return d.Names.DelayPrefix(queue) + goneToken + "." + hex.EncodeToString(sum[:sha256.Size/2])
}

// Release lets the ids of withdrawn jobs be published with a delay again. It blocks, and logs what fails.
func (d *Delays) Release(q config.Queue, jobs []api.Job) {
	var marks sync.WaitGroup
	for i := range jobs {
		job := &jobs[i]
		token, err := names.EncodeKey(job.Key)
		if job.ID == "" || err != nil || time.Since(job.EnqueuedAt) > q.DedupWindow {
			continue
		}
		marks.Add(1)
		mark := &nats.Msg{Subject: d.markSubject(q.Name, token, job.ID), Header: nats.Header{headers.MsgID: {"=gone:" + job.Delayed}}}
		d.admit(q.Name, write{msg: mark, at: time.Now(), window: q.DedupWindow, done: func(_ wire.PubAck, err error) {
			if err != nil {
				d.Warn("the id of a cancelled delayed job stays taken until the dedup window ends", "queue", q.Name, "error", err)
			}
			marks.Done()
		}})
	}
	marks.Wait()
}

// ForgetReleases removes the marks that were stored before a time.
func (d *Delays) ForgetReleases(ctx context.Context, queue string, before time.Time) error {
	stream := d.Names.DelayStream(queue)
	for look := (wire.Look{Seq: 1, Filter: d.Names.DelayPrefix(queue) + goneToken + ".*"}); ; {
		mark, err := d.Wire.Read(ctx, stream, look)
		if errors.Is(err, wire.ErrStreamMissing) {
			return nil
		}
		if mark == nil || mark.Time.After(before) {
			return err
		}
		if _, err := d.Wire.Delete(ctx, stream, mark.Seq); err != nil {
			return err
		}
		look.Seq = mark.Seq + 1
	}
}

// duplicate deals with a message that JetStream took for a duplicate of the one with a sequence. It returns the message that
// stands for it: itself, an earlier one, or one without a handle if that is not delayed any more.
func (d *Delays) duplicate(q config.Queue, m *nats.Msg, own names.Delayed, seq uint64) (names.Delayed, error) {
	ctx, stream := context.Background(), d.Names.DelayStream(q.Name)
	for { // each round follows a newer mark
		first, err := d.Wire.Read(ctx, stream, wire.Look{Seq: seq})
		if first != nil {
			found, _ := names.ParseDelayed(strings.TrimPrefix(first.Subject, d.Names.DelayPrefix(q.Name)))
			return found, nil
		}
		var mark *wire.Stored
		if id := m.Header.Get(headers.ID); err == nil && id != "" {
			mark, err = d.Wire.Read(ctx, stream, wire.Look{Last: d.markSubject(q.Name, own.Token, id)})
		}
		if err != nil {
			return own, fmt.Errorf("%w: %w", wire.ErrOutcomeUnknown, err)
		}
		if mark == nil || mark.Seq < seq {
			own.Handle = ""
			return own, nil
		}
		again := &nats.Msg{Subject: m.Subject, Header: maps.Clone(m.Header), Data: m.Data}
		again.Header[headers.MsgID] = []string{againMark + strconv.FormatUint(mark.Seq, 36)}
		at, _ := names.ParseHandle(own.Handle)
		ack, err := wire.Await(ctx, func(done func(wire.PubAck, error)) {
			d.admit(q.Name, write{msg: again, at: at, window: q.DedupWindow, done: done})
		})
		if err != nil || !ack.Duplicate {
			return own, err
		}
		seq = ack.Sequence
	}
}
