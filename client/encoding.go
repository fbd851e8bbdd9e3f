package client

import "io"

// WriteBatchLine writes m to w as one line of the input of [Client.PublishBatch]. It writes nothing if [Client.Publish]
// could not send m, and returns the error of that call. The agent checks the values when it reads the line.
func (m *Message) WriteBatchLine(w io.Writer) error { return m.writeBatchLine(w) }

// Message returns the message that [JobDefinition.Publish] would send for the same arguments, and sends nothing. If the
// payload is not valid, the error wraps [ErrInvalidPayload].
func (d JobDefinition[In, Out]) Message(payload In, options Message) (Message, error) {
	return d.draft(payload, options)
}
