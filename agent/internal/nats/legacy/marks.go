package legacy

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/delays"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/config"
)

// Marks reads and writes the markers that make the id of a withdrawn delayed job usable again. They are needed by
// agents that do not ask the leader about delayed jobs, and when the leader has forgotten a job.
//
// JetStream rejects a repeated id for the whole dedup window, even if the first message was deleted. A withdrawal
// therefore leaves a marker, which is an empty message on gone.<hash of tenant and id>. If JetStream reports a
// duplicate and a marker is newer than the first message, the publisher stores its message under an id derived from the
// marker's sequence. All publishers find the same marker, so they still deduplicate against each other.
type Marks struct{ *delays.Delays }

// goneToken is the first token of a marker's subject after the queue's prefix. goneID is the prefix of a marker's
// message id.
const goneToken, goneID = "gone", "=gone:"

func (d Marks) subject(queue, token, id string) string {
	sum := sha256.Sum256([]byte(token + ":" + id))
	return d.Names.DelayPrefix(queue) + goneToken + "." + hex.EncodeToString(sum[:sha256.Size/2])
}

// Release writes a marker for each withdrawn job, so that its id can be published with a delay again. It skips jobs
// that have no id or are older than the dedup window. It blocks until the writes finish, and logs failures.
func (d Marks) Release(q config.Queue, jobs []api.Job) {
	var marks sync.WaitGroup
	for i := range jobs {
		job := &jobs[i]
		token, err := names.EncodeKey(job.Key)
		if job.ID == "" || err != nil || time.Since(job.EnqueuedAt) > q.DedupWindow {
			continue
		}
		marks.Add(1)
		mark := &nats.Msg{Subject: d.subject(q.Name, token, job.ID), Header: nats.Header{headers.MsgID: {goneID + job.Delayed}}}
		d.Write(q, mark, time.Now(), func(_ wire.PubAck, err error) {
			if err != nil {
				d.Warn("the id of a cancelled delayed job stays taken until the dedup window ends", "queue", q.Name, "error", err)
			}
			marks.Done()
		})
	}
	marks.Wait()
}

// Latest returns the sequence of the latest marker for an id, and the handle of the withdrawn job. The sequence is 0 if
// the id has no marker. token is the encoded tenant.
func (d Marks) Latest(ctx context.Context, queue, token, id string) (seq uint64, handle string, err error) {
	mark, err := d.Wire.Read(ctx, d.Names.DelayStream(queue), wire.Look{Last: d.subject(queue, token, id)})
	if mark == nil {
		return 0, "", err
	}
	return mark.Seq, strings.TrimPrefix(mark.Header.Get(headers.MsgID), goneID), nil
}

// Forget deletes a queue's markers that were stored before the given time.
func (d Marks) Forget(ctx context.Context, queue string, before time.Time) error {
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
