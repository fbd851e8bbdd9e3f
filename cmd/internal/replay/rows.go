package replay

import (
	"bufio"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"strings"
)

// maxRowSize is the maximum size of one row, in bytes. Without a limit, an unclosed quote would load the rest of the
// file as one cell.
const maxRowSize = 8 << 20

var errRowTooLong = fmt.Errorf("the row is longer than %d MiB: check it for an unclosed quote, or export fewer columns", maxRowSize>>20)

// rowReader splits text into rows of cells.
type rowReader interface {
	// read returns the next row and the 1-based number of its first line. The row is valid until the next call. If the
	// row is malformed, line is returned with the error. At the end of the text, the error is io.EOF.
	read() (row []string, line int, err error)
}

// newRowReader returns a rowReader for text whose cells are separated by separator. width is the number of cells in the
// header, or 0 if that is not known yet.
func newRowReader(in io.Reader, separator rune, width int) rowReader {
	limited := &limitedRows{in: in}
	if separator == '\t' || separator == '|' {
		limited.rows = &printedRows{in: bufio.NewReader(limited), separator: string(separator), width: width}
		return limited
	}
	rows := csv.NewReader(limited)
	rows.Comma = separator
	rows.FieldsPerRecord = -1
	rows.ReuseRecord = true
	rows.TrimLeadingSpace = true
	limited.rows = csvRows{rows}
	return limited
}

// limitedRows wraps a rowReader, and returns errRowTooLong for a row that exceeds maxRowSize. The wrapped reader gets
// its input from the Read method, which counts the bytes.
type limitedRows struct {
	in       io.Reader
	rows     rowReader
	used     int // bytes read for the current row
	exceeded bool
}

// Read reads from the input, and returns io.EOF once the current row exceeds maxRowSize. Unlike other errors, io.EOF
// makes encoding/csv report the line on which the row began.
func (l *limitedRows) Read(p []byte) (int, error) {
	if l.used > maxRowSize {
		l.exceeded = true
		return 0, io.EOF
	}
	n, err := l.in.Read(p)
	l.used += n
	return n, err
}

func (l *limitedRows) read() ([]string, int, error) {
	l.used = 0
	row, line, err := l.rows.read()
	if l.exceeded {
		return nil, line, errRowTooLong
	}
	return row, line, err
}

// csvRows reads comma- or semicolon-separated text with strict CSV quoting.
type csvRows struct{ in *csv.Reader }

func (r csvRows) read() ([]string, int, error) {
	row, err := r.in.Read()
	if malformed, ok := errors.AsType[*csv.ParseError](err); ok {
		return nil, malformed.StartLine, malformed.Err
	} else if err != nil {
		return nil, 0, err
	}
	line, _ := r.in.FieldPos(0)
	return row, line, nil
}

// printedRows reads text that is separated by tabs or vertical bars. Spreadsheets quote such cells as in CSV, but
// databases print them verbatim. A pair of quotes therefore counts as quoting only if it encloses a whole cell, and
// does not join what look like separate cells or rows. All other quotes are literal text.
//
// The LazyQuotes option of encoding/csv cannot do this: a cell that merely begins with a quote would swallow all
// following rows.
type printedRows struct {
	in        *bufio.Reader
	separator string
	width     int

	ahead    []string // lines that were read but not yet returned, without line breaks
	returned int      // the number of lines already returned
	row      []string
}

// A position is a parsing position: the index of a line in printedRows.ahead, and the unparsed rest of that line.
type position struct {
	line int
	rest string
}

func (r *printedRows) read() ([]string, int, error) {
	number := r.returned + 1
	lines, err := r.split()
	if err != nil {
		return nil, 0, err
	}
	r.ahead = r.ahead[lines:]
	r.returned += lines
	return r.row, number, nil
}

// split parses the next row into r.row, and returns the number of lines that the row spans.
func (r *printedRows) split() (int, error) {
	first, err := r.line(0)
	if err != nil {
		return 0, err
	}
	r.row = r.row[:0]
	at := position{rest: first}
	for more := true; more; {
		cell, end, err := r.quotedCell(at)
		if err != nil {
			return 0, err
		}
		if end != nil {
			at = *end
			at.rest, more = strings.CutPrefix(at.rest, r.separator)
		} else {
			cell, at.rest, more = strings.Cut(at.rest, r.separator)
		}
		r.row = append(r.row, cell)
	}
	if len(r.row) < r.width && r.isWholeRow(first) {
		r.row = strings.Split(first, r.separator)
		return 1, nil
	}
	return at.line + 1, nil
}

// quotedCell parses the quoted cell that starts at the position at. It returns the cell's value and the position after
// it. The returned position is nil if the cell is not quoted.
func (r *printedRows) quotedCell(at position) (string, *position, error) {
	rest, quoted := strings.CutPrefix(strings.TrimLeft(at.rest, " "), `"`)
	if !quoted {
		return "", nil, nil
	}
	var value strings.Builder
	firstIsWhole := r.isWholeRow(r.ahead[0])
	for {
		text, after, found := strings.Cut(rest, `"`)
		value.WriteString(text)
		switch {
		case !found:
			at.line++
			next, err := r.line(at.line)
			if err != nil && !errors.Is(err, io.EOF) {
				return "", nil, err
			}
			if err != nil || firstIsWhole && r.isWholeRow(next) {
				return "", nil, nil
			}
			value.WriteByte('\n')
			rest = next
		case strings.HasPrefix(after, `"`):
			value.WriteByte('"')
			rest = after[1:]
		default:
			at.rest = strings.TrimLeft(after, " ")
			if at.rest != "" && !strings.HasPrefix(at.rest, r.separator) {
				return "", nil, nil
			}
			return value.String(), &at, nil
		}
	}
}

// isWholeRow reports whether line has at least as many cells as the header when quotes are treated as literal text.
func (r *printedRows) isWholeRow(line string) bool {
	return strings.Count(line, r.separator)+1 >= r.width
}

// line returns the buffered line r.ahead[i]. If i equals len(r.ahead), it first reads one more line from the input.
func (r *printedRows) line(i int) (string, error) {
	if i == len(r.ahead) {
		text, err := r.in.ReadString('\n')
		if err != nil && (text == "" || !errors.Is(err, io.EOF)) {
			return "", err
		}
		r.ahead = append(r.ahead, strings.TrimRight(text, "\r\n"))
	}
	return r.ahead[i], nil
}
