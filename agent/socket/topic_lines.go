package socket

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"io"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/internal/topics"
)

// broadcastChunk is how many bytes of a payload are encoded at a time. It is a multiple of three, so that base64 pads only the last piece.
const broadcastChunk = 6 << 10

// writeBroadcast writes a broadcast as the JSON of an api.TopicLine. It encodes the payload piece by piece: subscribers share the
// payload, and one that reads slowly must not hold an encoded copy of its own.
func writeBroadcast(w io.Writer, b *topics.Broadcast) error {
	line := []byte("{")
	if b.ContentType != "" {
		line = append(appendEscaped(append(line, `"content_type":"`...), []byte(b.ContentType)), `",`...)
	}
	field, encode, isText := `"data_base64":"`, base64.StdEncoding.AppendEncode, utf8.Valid(b.Data)
	if isText {
		field, encode = `"data":"`, appendEscaped
	}
	line = append(line, field...)
	rest := b.Data
	for len(rest) > broadcastChunk {
		n := broadcastChunk
		for isText && !utf8.RuneStart(rest[n]) {
			n--
		}
		line = encode(line, rest[:n])
		if _, err := w.Write(line); err != nil {
			return err
		}
		line, rest = line[:0], rest[n:]
	}
	_, err := w.Write(append(encode(line, rest), "\"}\n"...))
	return err
}

// appendEscaped appends text as the inside of a JSON string.
func appendEscaped(line, text []byte) []byte {
	quoted := bytes.NewBuffer(line)
	out := json.NewEncoder(quoted)
	out.SetEscapeHTML(false)
	_ = out.Encode(string(text)) // cannot fail: a string into memory
	all := quoted.Bytes()
	return append(all[:len(line)], all[len(line)+1:len(all)-len("\"\n")]...)
}
