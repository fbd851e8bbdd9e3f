package parse

import (
	"bytes"
	"errors"
)

// ByteOrderMark is the marker that some programs write at the start of UTF-8 text.
const ByteOrderMark = "\ufeff"

// ErrArray says that a JSON array was given in place of JSON lines.
var ErrArray = errors.New("it is a JSON array: write one job on each line, for instance with jq -c '.[]'")

// OpensArray reports whether line starts a JSON array of objects that continues on the following lines.
func OpensArray(line []byte) bool {
	line = bytes.TrimSpace(bytes.TrimPrefix(line, []byte(ByteOrderMark)))
	rest, opens := bytes.CutPrefix(line, []byte("["))
	rest = bytes.TrimSpace(rest)
	return opens && (len(rest) == 0 || rest[0] == '{' && rest[len(rest)-1] != ']')
}
