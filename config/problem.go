package config

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/fairlead/fairlead/internal/base/safetext"
)

// maxProblems limits how many problems, and how many warnings, are reported for one file. It bounds the output for a
// malicious file.
const maxProblems = 1000

// Problem is one error or warning about a configuration file, with its position.
type Problem struct {
	File         string // the file's name, as the caller gave it
	Line, Column int    // counted from 1, in characters, without a byte order mark
	Path         string // the setting, such as queues[0].limits.max_bytes; empty for the whole file
	Message      string // what is wrong and how to fix it
}

// String formats the problem as "file:line:column: path: message", which editors and terminals turn into a link.
func (p Problem) String() string {
	if p.Path != "" {
		p.Path += ": "
	}
	return fmt.Sprintf("%s:%d:%d: %s%s", safetext.Escape(safetext.HideUserinfo(p.File)), p.Line, p.Column, p.Path, p.Message)
}

// Invalid is the error for a configuration file that cannot be used. It lists all problems in file order. No part of an
// invalid file takes effect.
type Invalid struct {
	Problems []Problem // at least one

	cause error // why the file could not be read, if that is the problem
}

// Error lists all problems, one per line.
func (e *Invalid) Error() string {
	lines := []string{fmt.Sprintf("config: %d problems", len(e.Problems))}
	for _, p := range e.Problems {
		lines = append(lines, p.String())
	}
	if len(e.Problems) == 1 {
		return "config: " + lines[1]
	}
	return strings.Join(lines, "\n")
}

// Unwrap returns the file system's error if the file could not be read, and nil otherwise. This makes errors.Is(err,
// fs.ErrNotExist) work.
func (e *Invalid) Unwrap() error { return e.cause }

// problemAt records a problem at the position of the node n, and marks the setting with the path at as invalid. After
// maxProblems problems, it stops the decoder.
func (d *decoder) problemAt(n *yaml.Node, at, format string, args ...any) {
	d.bad[at] = true
	if d.stopped || d.isRepeat(d.newProblem(n, at, format, args...)) && d.inherits {
		return
	}
	if d.stopped = len(d.problems) == maxProblems; d.stopped {
		format, args = "there are more problems, which are not listed", nil
	}
	d.problems = append(d.problems, d.newProblem(n, at, format, args...))
}

// newProblem builds a Problem at the position of the node n. It escapes invisible characters in the message, because
// args may quote the file. Line breaks are kept only if format contains one.
func (d *decoder) newProblem(n *yaml.Node, at, format string, args ...any) Problem {
	escape := safetext.Escape
	if strings.Contains(format, "\n") {
		escape = safetext.EscapeLines
	}
	return Problem{d.file, n.Line, n.Column, at, escape(fmt.Sprintf(format, args...))}
}

// problem records a problem with the setting whose path is at.
func (d *decoder) problem(at, format string, args ...any) {
	d.problemAt(d.position(at), at, format, args...)
}

// check records a problem with the setting whose path is at, if wrong is true. It skips a setting that already has a
// problem, so that each mistake is reported once.
func (d *decoder) check(wrong bool, at, format string, args ...any) {
	if wrong && d.isValid(at) {
		d.problem(at, format, args...)
	}
}

// warn records a warning about the setting whose path is at, if suspicious is true and somebody wrote the setting.
func (d *decoder) warn(suspicious bool, at, format string, args ...any) {
	if suspicious && !d.isSupplied(at) {
		d.warnAt(d.position(at), at, format, args...)
	}
}

// warnAt records a warning at the position of the node n.
func (d *decoder) warnAt(n *yaml.Node, at, format string, args ...any) {
	if d.inherits {
		d.warnOnceAt(n, at, format, args...)
	} else if len(d.warnings) < maxProblems {
		d.warnings = append(d.warnings, d.newProblem(n, at, format, args...))
	}
}

// warnOnceAt is like warnAt, but does not repeat the warning for each queue that uses the node.
func (d *decoder) warnOnceAt(n *yaml.Node, at, format string, args ...any) {
	if p := d.newProblem(n, at, format, args...); len(d.warnings) < maxProblems && !d.isRepeat(p) {
		d.warnings = append(d.warnings, p)
	}
}

// isRepeat notes p, and reports whether the same was already said of the same position. That happens if several queues
// inherit one mistake.
func (d *decoder) isRepeat(p Problem) bool {
	p.Path = ""
	repeat := d.reported[p]
	d.reported[p] = true
	return repeat
}

// position returns the node that locates a setting's path in the file. If the file does not set it, position falls back
// to the nearest enclosing section, and then to the start of the file.
func (d *decoder) position(at string) *yaml.Node {
	for at != "" && d.nodes[at] == nil {
		at = at[:max(0, strings.LastIndexAny(at, ".["))]
	}
	return cmp.Or(d.nodes[at], newPosition(1, 1))
}

// newPosition returns a YAML node that holds only a line and a column.
func newPosition(line, column int) *yaml.Node { return &yaml.Node{Line: line, Column: column} }

// isSet reports whether the file explicitly sets the setting with this path.
func (d *decoder) isSet(at string) bool { return d.nodes[at] != nil }

// isValid reports whether none of the settings with these paths has a problem so far.
func (d *decoder) isValid(paths ...string) bool {
	return !slices.ContainsFunc(paths, func(at string) bool { return d.bad[at] })
}

// join appends key to the setting path at. It quotes a key that is empty, is very long or has special characters.
func join(at, key string) string {
	if key == "" || len(key) > 128 || notInID.MatchString(key) {
		key = strconv.Quote(shorten(key))
	}
	return strings.TrimPrefix(at+"."+key, ".")
}

// index returns the path of item i of the list whose path is at, such as queues[0].
func index(at string, i int) string { return at + "[" + strconv.Itoa(i) + "]" }

// shorten prepares a value for an error message. It hides the credentials of a URL, and truncates the value to 60
// bytes.
func shorten(s string) string {
	const most = 60
	s = safetext.HideUserinfo(s) // do this first, because truncation may remove the @
	if len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most], "") + "…" // drops a character that was cut in half
}
