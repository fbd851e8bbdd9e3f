package replay

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/runes"
	"golang.org/x/text/transform"

	"github.com/fairlead/fairlead/internal/base/textfile"
)

const (
	// The header must be within the first headSize bytes and the first headLines lines of the file.
	headSize  = 64 << 10
	headLines = 50

	separators = ",;\t|"
)

// decoration matches cells that are not data: empty cells, and the horizontal rules, code fences and row counts around
// a printed table.
var decoration = regexp.MustCompile("^(?:[-+=:| \t]*|```.*| *\\(?[0-9]+ rows?\\b.*)$")

// table reads the data rows of a delimited text file one at a time.
type table struct {
	columns
	separator    rune
	skippedLines int // lines before the header, which rows does not see
	rows         rowReader
}

// openTable detects the separator and the header of a text table, and returns a reader for its rows. The header is the
// first row that has all the columns that a replay needs.
func openTable(in io.Reader, f Format) (*table, error) {
	text, head, err := decode(in)
	if err != nil {
		return nil, err
	}
	var closest columns
	offset := 0
	lines := strings.SplitAfterN(head, "\n", headLines+1)
	for above, line := range lines[:min(len(lines), headLines)] {
		for _, separator := range separators {
			row, _, err := newRowReader(strings.NewReader(line), separator, 0).read()
			if err != nil || isDecoration(row) {
				continue
			}
			found := findColumns(row, f)
			if found.problem == nil {
				_, err := text.Discard(offset)
				return &table{columns: found, separator: separator, skippedLines: above, rows: newRowReader(text, separator, len(found.header))}, err
			}
			if found.closerThan(&closest) {
				closest = found
			}
		}
		offset += len(line)
	}
	if closest.problem == nil {
		return nil, errNoJobs
	}
	return nil, closest.problem
}

// decode returns a reader of in as UTF-8 text with line feeds, and the first headSize bytes of that text. It
// decompresses gzip, and rejects workbooks, database files and JSON.
func decode(in io.Reader) (*bufio.Reader, string, error) {
	raw := bufio.NewReader(in)
	in = raw
	if magic, _ := raw.Peek(2); string(magic) == "\x1f\x8b" { // the next read reports any error again
		unpacked, err := gzip.NewReader(raw)
		if err != nil {
			return nil, "", err
		}
		in = unpacked
	}
	text := bufio.NewReaderSize(textfile.Reader(in), headSize)
	head, err := text.Peek(headSize)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, "", err
	}
	switch first := bytes.TrimSpace(head); {
	case bytes.HasPrefix(head, []byte("PK\x03\x04")), bytes.HasPrefix(head, []byte("\xd0\xcf\x11\xe0")):
		return nil, "", errors.New("this is a workbook or an archive: save the table as CSV")
	case bytes.HasPrefix(head, []byte("PAR1")), bytes.HasPrefix(head, []byte("SQLite format")):
		return nil, "", errors.New("this is a database file: export the table as CSV")
	case bytes.HasPrefix(bytes.TrimLeft(first, "[ \r\n\t"), []byte("{")):
		return nil, "", errors.New("this is JSON: export the jobs as CSV, or convert them with jq's @csv")
	case bytes.IndexByte(head, '\n') < 0 && bytes.IndexByte(head, '\r') >= 0: // Excel for Mac ends lines with CR
		lineFeeds := runes.Map(func(r rune) rune {
			if r == '\r' {
				return '\n'
			}
			return r
		})
		return bufio.NewReaderSize(transform.NewReader(text, lineFeeds), headSize), string(bytes.ReplaceAll(head, []byte("\r"), []byte("\n"))), nil
	}
	return text, string(head), nil
}

func isDecoration(row []string) bool {
	return !slices.ContainsFunc(row, func(cell string) bool { return !decoration.MatchString(cell) })
}

// next returns the next data row, with its cells trimmed, and its line number. The row is valid until the next call. At
// the end of the table, the error is io.EOF.
func (t *table) next() ([]string, int, error) {
	for {
		row, line, err := t.rows.read()
		if err != nil && line > 0 {
			return nil, 0, fmt.Errorf("row %d: %w", t.skippedLines+line, err)
		} else if err != nil {
			return nil, 0, err
		}
		for i := range row {
			row[i] = strings.TrimSpace(row[i])
		}
		row = row[:max(trimmedLen(row), min(len(row), len(t.header)))]
		if isDecoration(row) || !t.numbered && slices.Equal(row, t.header) { // concatenated files repeat the header
			continue
		}
		if len(row) != len(t.header) && (!t.numbered || len(row) <= t.lastIndex()) {
			return nil, 0, fmt.Errorf("row %d has the wrong number of fields, %d instead of %d: quote the values that contain %q", t.skippedLines+line, len(row), len(t.header), t.separator)
		}
		return row, t.skippedLines + line, nil
	}
}

// trimmedLen returns the length of row without its trailing empty cells.
func trimmedLen(row []string) int {
	n := len(row)
	for n > 0 && row[n-1] == "" {
		n--
	}
	return n
}
