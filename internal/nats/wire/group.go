package wire

import (
	"cmp"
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
	w.writeGroupFrom(0, group, list, done)
}

// writeGroupFrom sends and commits a batch, of whose messages the given number were sent already.
func (w *Wire) writeGroupFrom(sent int, group string, list []*nats.Msg, done func(last uint64, err error)) {
	rest, commit, sentBytes := list[sent:], "1", 0
	if len(rest) == 0 { // the server does not store this end marker
		rest, commit = []*nats.Msg{{Subject: list[0].Subject}}, "eob"
	}
	member := &nats.Msg{Header: nats.Header{}} // sending copies the message, so it can be reused
	for i, m := range rest {
		setMember(member, m, group, sent+i+1)
		if i == len(rest)-1 {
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
	member.Header[batchCommitHeader] = []string{commit}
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

// OpenGroup begins an atomic batch with its first message, and calls done once the server has made the batch's store.
// That takes most of the batch's syncs. Finish the batch with [Wire.CloseGroup]. The errors are those of
// [Wire.WriteGroup].
func (w *Wire) OpenGroup(group string, first *nats.Msg, done func(error)) {
	member := &nats.Msg{Header: nats.Header{}}
	setMember(member, first, group, 1)
	w.SawSize(member.Size())
	w.Writes.Do(member, func(answer *nats.Msg, err error) {
		if err == nil && len(answer.Data) > 0 { // a refusal, or a server without batches has stored the message
			_, err = ParseAck(answer)
			err = cmp.Or(err, ErrOutcomeUnknown)
		}
		done(err)
	})
}

// CloseGroup is like [Wire.WriteGroup], for a batch whose first message [Wire.OpenGroup] has sent already.
func (w *Wire) CloseGroup(group string, list []*nats.Msg, done func(last uint64, err error)) {
	w.writeGroupFrom(1, group, list, done)
}

// setMember turns member into a copy of m at the given position of a batch.
func setMember(member, m *nats.Msg, group string, position int) {
	clear(member.Header)
	maps.Copy(member.Header, m.Header)
	member.Header[batchIDHeader], member.Header[batchSeqHeader] = []string{group}, []string{strconv.Itoa(position)}
	member.Subject, member.Data = m.Subject, m.Data
}
