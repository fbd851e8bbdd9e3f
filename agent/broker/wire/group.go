package wire

import (
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/nats-io/nats.go"
)

// The headers of an atomic batch. They are stored with its messages.
const (
	batchIDHeader     = "Nats-Batch-Id"
	batchSeqHeader    = "Nats-Batch-Sequence"
	batchCommitHeader = "Nats-Batch-Commit"

	// batchIDLength has 60 bits of chance: an id has to differ only from those of the stream's open batches.
	batchIDLength = 12
	// batchHeaderBytes bounds the bytes that they add to a message.
	batchHeaderBytes = len(batchIDHeader+batchSeqHeader+batchCommitHeader) + 3*len(": \r\n") + batchIDLength + len("1000") + len("1")

	// invalidBatchSeq is a place that no group has.
	invalidBatchSeq = "1002"

	codeDuplicateInBatch = 10201
	codeBatchesDisabled  = 10174
	codeBatchIncomplete  = 10176
	codeBatchTooLarge    = 10199
)

// ErrDuplicateInGroup says that a message of a group has the id of a stored message, or of another one in the group. Nothing was stored.
var ErrDuplicateInGroup = errors.New("the batch was not stored, because one of its messages is a duplicate")

// FitsGroup reports whether the server takes a message with the headers of a group.
func (w *Wire) FitsGroup(m *nats.Msg) bool { return int64(Size(m)+batchHeaderBytes) <= w.MaxPayload() }

// NewGroupID returns an id for [Wire.WriteGroup].
func NewGroupID() string { return rand.Text()[:batchIDLength] }

// AbandonGroup has the server drop what it keeps of a group that it has broken off, and would add to the stream at its next start. It
// sends a message out of turn on one of the group's subjects, which is never stored. done gets nil once the server keeps nothing; a full
// store refuses even this.
func (w *Wire) AbandonGroup(id, subject string, done func(error)) {
	w.Write(&nats.Msg{Subject: subject, Header: nats.Header{batchIDHeader: {id}, batchSeqHeader: {invalidBatchSeq}}}, func(ack PubAck, err error) {
		if ack.Error != nil && slices.Contains([]int{codeBatchesDisabled, codeBatchIncomplete, codeBatchTooLarge}, ack.Error.ErrCode) {
			err = nil
		}
		done(err)
	})
}

// WriteGroup writes up to 1,000 messages with headers once, as an atomic batch of a stream that allows those. done gets the sequence of the
// last one; the others have those before it. It is called once, and must not block. A server that syncs every write has stored nothing
// after any error but [ErrOutcomeUnknown].
func (w *Wire) WriteGroup(group string, list []*nats.Msg, done func(last uint64, err error)) {
	id := []string{group}
	member := &nats.Msg{Header: nats.Header{}} // sending copies it, so one serves for all
	for i, m := range list {
		clear(member.Header)
		maps.Copy(member.Header, m.Header)
		member.Header[batchIDHeader], member.Header[batchSeqHeader] = id, []string{strconv.Itoa(i + 1)}
		member.Subject, member.Data = m.Subject, m.Data
		if i == len(list)-1 {
			break
		}
		w.SawSize(Size(member) + len(member.Subject))
		if err := w.NC.PublishMsg(member); err != nil {
			done(0, ErrUnavailable)
			return
		}
	}
	member.Header[batchCommitHeader] = []string{"1"}
	w.Write(member, func(ack PubAck, err error) {
		switch {
		case ack.Error != nil && ack.Error.ErrCode == codeDuplicateInBatch:
			err = ErrDuplicateInGroup
		case err == nil && ack.Count != len(list): // a server that knows no batches has stored them one by one
			err = ErrOutcomeUnknown
		}
		done(ack.Sequence, err)
	})
}
