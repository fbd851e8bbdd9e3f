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

// Read decodes a whole file.
func Read(path string) ([]byte, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(Reader(bytes.NewReader(raw)))
}
