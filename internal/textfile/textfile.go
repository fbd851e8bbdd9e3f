// Package textfile reads text files as editors and PowerShell save them. A byte
// order mark is dropped, and UTF-16 that begins with one becomes UTF-8. All other
// bytes pass unchanged.
package textfile

import (
	"bytes"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Reader decodes a stream.
func Reader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Decode decodes a text that is in memory.
func Decode(raw string) string {
	text, _, _ := transform.String(unicode.BOMOverride(transform.Nop), raw) // cannot fail: broken UTF-16 becomes U+FFFD
	return text
}

// MayBeUTF16 reports whether a text that begins with this byte can have the byte order mark of UTF-16. No UTF-8 does.
func MayBeUTF16(first byte) bool { return first == 0xfe || first == 0xff }

// Read decodes a whole file.
func Read(path string) ([]byte, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(Reader(bytes.NewReader(raw)))
}
