package command

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"text/tabwriter"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/fairlead/fairlead/cmd/internal/plain"
)

// isTerminal reports whether w is a terminal. Nothing that is not an *os.File is one.
func isTerminal(w any) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// useColour reports whether escape sequences may be written to w.
func (a *app) useColour(w io.Writer) bool {
	if v, _ := a.lookup("NO_COLOR"); v != "" {
		return false
	}
	if v, _ := a.lookup("TERM"); v == "dumb" {
		return false
	}
	return isTerminal(w)
}

// printResult writes an answer: as JSON if that was asked for, else by people.
func printResult[T any](a *app, output *choiceFlag, result T, printText func(io.Writer, T)) error {
	if output.value == "json" {
		return writeJSON(a.stdout, result, "  ")
	}
	var text bytes.Buffer
	printText(&text, result)
	_, err := text.WriteTo(a.stdout)
	return err
}

// writeJSONLine writes v as one line of NDJSON.
func writeJSONLine(w io.Writer, v any) error { return writeJSON(w, v, "") }

func writeJSON(w io.Writer, v any, indent string) error {
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", indent)
	return encoder.Encode(v)
}

// table writes rows in aligned columns. Cells are made printable, so that no key or payload can move the cursor.
type table struct {
	columns *tabwriter.Writer
	hidden  []int // the indexes of the columns that are left out
}

func newTable(w io.Writer, heads ...any) *table {
	return newTableWithout(w, nil, heads)
}

// newJobTable is newTable for jobs. It leaves the column KIND out unless one of them has a kind.
func newJobTable[T any](w io.Writer, jobs []T, kind func(*T) string, heads ...any) *table {
	return newTableWithout(w, emptyColumn(jobs, kind, "KIND", heads), heads)
}

// newLockTable is newJobTable with a column LOCK, which it leaves out unless one of the jobs has a lock.
func newLockTable[T any](w io.Writer, jobs []T, kind, lock func(*T) string, heads ...any) *table {
	return newTableWithout(w, append(emptyColumn(jobs, kind, "KIND", heads), emptyColumn(jobs, lock, "LOCK", heads)...), heads)
}

// emptyColumn returns the index of a column if no row has a value for it, and otherwise nothing.
func emptyColumn[T any](rows []T, value func(*T) string, head any, heads []any) []int {
	for i := range rows {
		if value(&rows[i]) != "" {
			return nil
		}
	}
	return []int{slices.Index(heads, head)}
}

func newTableWithout(w io.Writer, hidden []int, heads []any) *table {
	t := &table{columns: tabwriter.NewWriter(w, 0, 0, 2, ' ', 0), hidden: hidden}
	t.row(heads...)
	return t
}

func (t *table) row(cells ...any) {
	for i, cell := range cells {
		if slices.Contains(t.hidden, i) {
			continue
		}
		if i > 0 {
			_, _ = io.WriteString(t.columns, "\t")
		}
		_, _ = io.WriteString(t.columns, printable(fmt.Sprint(cell)))
	}
	_, _ = io.WriteString(t.columns, "\n")
}

func (t *table) flush() { _ = t.columns.Flush() }

// printable returns s with everything that is not to be printed escaped.
func printable(s string) string { return plain.Text(s) }

// quote names something that the user wrote.
func quote(s string) string { return strconv.Quote(s) }

// truncate cuts s to at most limit characters.
func truncate(s string, limit int) string {
	if utf8.RuneCountInString(s) <= limit {
		return s
	}
	n := 0
	for i := range s {
		if n++; n == limit {
			return s[:i] + "…"
		}
	}
	return s
}

// formatSeconds shows a time span in the largest two units.
func formatSeconds(s float64) string { return plain.Seconds(s) }

// formatSize shows a number of bytes.
func formatSize(n uint64) string {
	const unit = 1024
	if n < unit {
		return strconv.FormatUint(n, 10) + " B"
	}
	value, suffix := float64(n)/unit, "KiB"
	for _, next := range []string{"MiB", "GiB", "TiB"} {
		if value < unit {
			break
		}
		value, suffix = value/unit, next
	}
	return strconv.FormatFloat(value, 'f', 1, 64) + " " + suffix
}
