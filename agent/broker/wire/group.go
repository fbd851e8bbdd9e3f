package wire

import (
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/nats-io/nats.go"
)

// The headers of a JetStream atomic batch, which the exported names of this package call a group. JetStream stores the
// headers with the batch's messages.
const (
	batchIDHeader     = "Nats-Batch-Id"
	batchSeqHeader    = "Nats-Batch-Sequence"
	batchCommitHeader = "Nats-Batch-Commit"

	// batchIDLength gives 60 random bits. That is enough, because an id must differ only from those of the stream's
	// open batches.
	batchIDLength = 12
	// batchHeaderBytes is an upper bound on the bytes that the batch headers add to a message.
	batchHeaderBytes = len(batchIDHeader+batchSeqHeader+batchCommitHeader) + 3*len(": \r\n") + batchIDLength + len("1000") + len("1")

	// invalidBatchSeq is a position beyond the end of the largest possible batch.
	invalidBatchSeq = "1002"

	codeDuplicateInBatch = 10201
	codeBatchesDisabled  = 10174
	codeBatchIncomplete  = 10176
	codeBatchTooLarge    = 10199
)

// ErrDuplicateInGroup means that a message of an atomic batch has the same id as a stored message, or as another
// message of the batch. Nothing was stored.
var ErrDuplicateInGroup = errors.New("the batch was not stored, because one of its messages is a duplicate")

// FitsGroup reports whether m still fits the server's max_payload after the headers of an atomic batch are added.
func (w *Wire) FitsGroup(m *nats.Msg) bool { return int64(Size(m)+batchHeaderBytes) <= w.MaxPayload() }

// NewGroupID returns a random id for an atomic batch. Pass it to [Wire.WriteGroup].
func NewGroupID() string { return rand.Text()[:batchIDLength] }

// AbandonGroup makes the server discard the messages that it has received for an interrupted atomic batch. Otherwise
// the server would add those messages to the stream at its next start. The subject must be one of the batch's subjects.
// The callback receives nil once the server holds nothing of the batch.
//
// AbandonGroup works by sending a message with an invalid position in the batch. That message is never stored, but a
// server whose store is full refuses it anyway, and AbandonGroup then fails.
func (w *Wire) AbandonGroup(id, subject string, done func(error)) {
	w.Write(&nats.Msg{Subject: subject, Header: nats.Header{batchIDHeader: {id}, batchSeqHeader: {invalidBatchSeq}}}, func(ack PubAck, err error) {
		if ack.Error != nil && slices.Contains([]int{codeBatchesDisabled, codeBatchIncomplete, codeBatchTooLarge}, ack.Error.ErrCode) {
			err = nil
		}
		done(err)
	})
}

// WriteGroup writes up to 1,000 messages as one atomic batch with the given id, and does not retry. The stream must
// allow atomic batches. The timeout grows with the size of the whole batch; see [Wait].
//
// done is called once and must not block. It receives the sequence of the last message, and the other messages have the
// sequences directly before that one. After any error except [ErrOutcomeUnknown], nothing was stored, provided that the
// server syncs every write.
func (w *Wire) WriteGroup(group string, list []*nats.Msg, done func(last uint64, err error)) {
	id, sentBytes := []string{group}, 0
	member := &nats.Msg{Header: nats.Header{}} // sending copies the message, so it can be reused
	for i, m := range list {
		clear(member.Header)
		maps.Copy(member.Header, m.Header)
		member.Header[batchIDHeader], member.Header[batchSeqHeader] = id, []string{strconv.Itoa(i + 1)}
		member.Subject, member.Data = m.Subject, m.Data
		if i == len(list)-1 {
			break
		}
		size := Size(member) + len(member.Subject)
		sentBytes += size
		w.SawSize(size)
		if err := w.NC.PublishMsg(member); err != nil {
			done(0, ErrUnavailable)
			return
		}
	}
	member.Header[batchCommitHeader] = []string{"1"}
	w.writeAfterBytes(sentBytes, member, func(ack PubAck, err error) {
		switch {
		case ack.Error != nil && ack.Error.ErrCode == codeDuplicateInBatch:
			err = ErrDuplicateInGroup
		case err == nil && ack.Count != len(list): // a server without batches has stored the messages one by one
			err = ErrOutcomeUnknown
		}
		done(ack.Sequence, err)
	})
}
