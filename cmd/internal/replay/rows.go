package replay

import (
	"bufio"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"strings"
)

// maxRowSize limits the bytes of one row. Without it, an unclosed quote would load the rest of the file as one cell.
const maxRowSize = 8 << 20

var errRowTooLong = fmt.Errorf("the row is longer than %d MiB: check it for an unclosed quote, or export fewer columns", maxRowSize>>20)

// rowReader splits text into rows of cells.
type rowReader interface {
	// read returns the next row and the number of its first line, from 1. The row is valid until the next call.
	// The line is also set with an error about the row's text. At the end the error is io.EOF.
	read() (row []string, line int, err error)
}

// newRowReader returns the reader for a separator. width is the number of cells in the header, or 0 if that is not known yet.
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

// limitedRows refuses a row that is longer than maxRowSize. Its rows read their text through it.
type limitedRows struct {
	in       io.Reader
	rows     rowReader
	used     int // bytes read for the current row
	exceeded bool
}

// Read ends the text at the limit. Unlike another error, that makes encoding/csv say where the row began.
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

// csvRows reads comma- and semicolon-separated text, in which every quote must follow the rules of CSV.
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

// printedRows reads tab- and bar-separated text. Spreadsheets quote its cells as in CSV, but databases print them as they are.
// So quotes count only if they enclose a whole cell and do not join what looks like separate cells or rows. Other quotes are text.
//
// The lazy quotes of encoding/csv cannot do this: a cell that only begins with a quote takes in all the rows that follow.
type printedRows struct {
	in        *bufio.Reader
	separator string
	width     int

	ahead    []string // the lines that were read but not yet returned, without their line breaks
	returned int      // how many lines came before those
	row      []string
}

// A position is the text that remains of one of the lines in printedRows.ahead.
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

// split puts the next row into r.row, and returns how many lines it has.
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

// quotedCell returns the value of the cell that begins at a position, and where it ends. The end is nil if the cell is not quoted.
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

// isWholeRow reports whether a line has enough cells for a row, if its quotes are text.
func (r *printedRows) isWholeRow(line string) bool {
	return strings.Count(line, r.separator)+1 >= r.width
}

// line returns r.ahead[i], and reads it first if it is the next line of the text.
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
