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

// isTerminal reports whether w is an *os.File that refers to a terminal.
func isTerminal(w any) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// useColour reports whether colours may be written to w. That requires a terminal, an empty NO_COLOR, and a TERM other
// than "dumb".
func (a *app) useColour(w io.Writer) bool {
	if v, _ := a.lookup("NO_COLOR"); v != "" {
		return false
	}
	if v, _ := a.lookup("TERM"); v == "dumb" {
		return false
	}
	return isTerminal(w)
}

// printResult writes result to stdout. It prints JSON if output is "json", and otherwise formats result with printText.
func printResult[T any](a *app, output *choiceFlag, result T, printText func(io.Writer, T)) error {
	if output.value == "json" {
		return writeJSON(a.stdout, result, "  ")
	}
	var text bytes.Buffer
	printText(&text, result)
	_, err := text.WriteTo(a.stdout)
	return err
}

// writeJSONLine writes v as a single line of JSON.
func writeJSONLine(w io.Writer, v any) error { return writeJSON(w, v, "") }

func writeJSON(w io.Writer, v any, indent string) error {
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", indent)
	return encoder.Encode(v)
}

// table writes rows in aligned columns. It escapes control characters, so that a tenant name or a payload cannot move
// the terminal's cursor.
type table struct {
	columns *tabwriter.Writer
	hidden  []int // indexes of the omitted columns
}

func newTable(w io.Writer, heads ...any) *table {
	return newTableWithout(w, nil, heads)
}

// newJobTable returns a table for listing jobs, with the column headers in heads. It omits the KIND column if kind
// returns "" for every job.
func newJobTable[T any](w io.Writer, jobs []T, kind func(*T) string, heads ...any) *table {
	return newTableWithout(w, emptyColumn(jobs, kind, "KIND", heads), heads)
}

// newLockTable returns a table for listing jobs, with the column headers in heads. It omits the KIND column if no job
// has a kind, and the LOCK column if no job has a lock.
func newLockTable[T any](w io.Writer, jobs []T, kind, lock func(*T) string, heads ...any) *table {
	return newTableWithout(w, append(emptyColumn(jobs, kind, "KIND", heads), emptyColumn(jobs, lock, "LOCK", heads)...), heads)
}

// emptyColumn returns the index of head in heads, as a one-element slice, if value returns "" for every row. Otherwise
// it returns nil.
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

// printable escapes the control characters and other unprintable characters in s, so that it is safe to print on a
// terminal.
func printable(s string) string { return plain.Text(s) }

// quote puts user input in double quotes, with Go escapes, for use in a message.
func quote(s string) string { return strconv.Quote(s) }

// truncate shortens s to at most limit characters. If it cuts s, the last character is an ellipsis.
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

// formatSeconds formats a duration of s seconds in its two largest units, such as "2h5m".
func formatSeconds(s float64) string { return plain.Seconds(s) }

// formatSize formats n bytes with a binary unit, such as "1.5 MiB".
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
