package delays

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
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Marks reads and writes marker messages, which make the id of a delayed job usable again after the job was cancelled
// or otherwise withdrawn. Publishers need the markers when the leader has forgotten a job.
//
// JetStream rejects a repeated id for the whole dedup window, even if the first message was deleted. So withdrawing a
// job leaves a marker, which is an empty message on the subject gone.<hash of tenant and id>. When JetStream reports a
// duplicate, the publisher looks for a marker that is newer than the first message. If it finds one, it stores its
// message under an id that is derived from the marker's sequence. All publishers find the same marker, so they still
// deduplicate against each other.
type Marks struct{ *Delays }

// goneToken is the first token of a marker's subject after the queue's prefix. goneID is the prefix of a marker's
// message id.
const goneToken, goneID = "gone", "=gone:"

func (d Marks) subject(queue, token, id string) string {
	sum := sha256.Sum256([]byte(token + ":" + id))
	return d.Names.DelayPrefix(queue) + goneToken + "." + hex.EncodeToString(sum[:sha256.Size/2])
}

// Release frees the ids of delayed jobs that were cancelled or otherwise withdrawn, so that the ids can be published
// with a delay again. It writes a marker message for each job, except for jobs that have no id or are older than the
// dedup window. It blocks until the writes finish, and logs failures.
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

// Latest looks up the newest marker message that has freed a job id. It returns the marker's sequence, and the handle
// of the delayed job that held the id. The sequence is 0 if the id has no marker. The token argument is the encoded
// tenant.
func (d Marks) Latest(ctx context.Context, queue, token, id string) (seq uint64, handle string, err error) {
	mark, err := d.Wire.Read(ctx, d.Names.DelayStream(queue), wire.Look{Last: d.subject(queue, token, id)})
	if mark == nil {
		return 0, "", err
	}
	return mark.Seq, strings.TrimPrefix(mark.Header.Get(headers.MsgID), goneID), nil
}

// Forget deletes the marker messages that freed job ids in a queue, if they were stored before the given time.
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
