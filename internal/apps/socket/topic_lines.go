package socket

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"io"
	"unicode/utf8"

	"github.com/fairlead/fairlead/internal/records/topics"
)

// broadcastChunk is how many bytes of a broadcast's payload are encoded at a time. It is a multiple of three, so that
// base64 pads only the last chunk.
const broadcastChunk = 6 << 10

// writeBroadcast writes b as one JSON line in the format of api.TopicLine. It encodes the payload in chunks, because
// all subscribers share the payload, and a slow subscriber must not hold a full encoded copy.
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

// appendEscaped appends text to line with JSON string escaping, but without the surrounding quotes.
func appendEscaped(line, text []byte) []byte {
	quoted := bytes.NewBuffer(line)
	out := json.NewEncoder(quoted)
	out.SetEscapeHTML(false)
	_ = out.Encode(string(text)) // encoding a string into memory cannot fail
	all := quoted.Bytes()
	return append(all[:len(line)], all[len(line)+1:len(all)-len("\"\n")]...)
}
