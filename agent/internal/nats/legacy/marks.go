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

// Marks free the ids of withdrawn delayed jobs for agents that do not ask the leader about them, and when the leader has forgotten a job.
//
// JetStream suppresses an id for the dedup window, also when its message was deleted. So a withdrawal leaves a mark: an empty message
// on gone.<hash of tenant and id>. A publisher that is told "duplicate", and finds a mark newer than the first message, stores its
// message under an id made of the mark's sequence. All publishers find the same mark, so they still suppress each other.
type Marks struct{ *delays.Delays }

// goneToken begins the subject of a mark, and goneID its id.
const goneToken, goneID = "gone", "=gone:"

func (d Marks) subject(queue, token, id string) string {
	sum := sha256.Sum256([]byte(token + ":" + id))
	return d.Names.DelayPrefix(queue) + goneToken + "." + hex.EncodeToString(sum[:sha256.Size/2])
}

// Release lets the ids of withdrawn jobs be published with a delay again. It blocks, and logs what fails.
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

// Latest returns the sequence of an id's latest mark, and the handle of its job; 0 if it has none.
func (d Marks) Latest(ctx context.Context, queue, token, id string) (seq uint64, handle string, err error) {
	mark, err := d.Wire.Read(ctx, d.Names.DelayStream(queue), wire.Look{Last: d.subject(queue, token, id)})
	if mark == nil {
		return 0, "", err
	}
	return mark.Seq, strings.TrimPrefix(mark.Header.Get(headers.MsgID), goneID), nil
}

// Forget removes the marks that were stored before a time.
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
