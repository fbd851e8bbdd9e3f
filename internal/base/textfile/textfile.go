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

// Reader returns a reader that strips a byte order mark from r, and converts UTF-16 text that has one to UTF-8.
func Reader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Decode strips a byte order mark from raw, and converts UTF-16 text that has one to UTF-8.
func Decode(raw string) string {
	text, _, _ := transform.String(unicode.BOMOverride(transform.Nop), raw) // cannot fail: broken UTF-16 becomes U+FFFD
	return text
}

// Read returns the contents of a file, decoded as by [Reader].
func Read(path string) ([]byte, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(Reader(bytes.NewReader(raw)))
}
