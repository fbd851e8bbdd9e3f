package config

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/fairlead/fairlead/internal/safetext"
)

// maxProblems bounds what a hostile file can make us say.
const maxProblems = 1000

// Problem is one thing that is wrong in a file, or, among the warnings, one
// that is probably not meant.
type Problem struct {
	File         string // as the caller named it
	Line, Column int    // counted from 1, in characters, without a byte order mark
	Path         string // of the setting, such as queues[0].limits.max_bytes; empty for the file as a whole
	Message      string // what is wrong and what would be right
}

// String gives "file:line:column: path: message", the form that editors and
// terminals turn into links.
func (p Problem) String() string {
	if p.Path != "" {
		p.Path += ": "
	}
	return fmt.Sprintf("%s:%d:%d: %s%s", safetext.Escape(safetext.HideUserinfo(p.File)), p.Line, p.Column, p.Path, p.Message)
}

// Invalid says that a file cannot be used, with everything that is wrong in
// it, in the order of the file. No part of such a file takes effect.
type Invalid struct {
	Problems []Problem // at least one

	cause error // why the file could not be read, if that is the problem
}

// Error lists all problems, a line each.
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

// Unwrap returns the error of the file system when the file could not be
// read, so that errors.Is(err, fs.ErrNotExist) works; otherwise nil.
func (e *Invalid) Unwrap() error { return e.cause }

// problemAt records what is wrong at a place.
func (d *decoder) problemAt(n *yaml.Node, at, format string, args ...any) {
	d.bad[at] = true
	if d.stopped {
		return
	}
	if d.stopped = len(d.problems) == maxProblems; d.stopped {
		format, args = "there are more problems, which are not listed", nil
	}
	d.problems = append(d.problems, d.newProblem(n, at, format, args...))
}

// newProblem escapes what the arguments repeat of the file. A message has several lines only if its format does.
func (d *decoder) newProblem(n *yaml.Node, at, format string, args ...any) Problem {
	escape := safetext.Escape
	if strings.Contains(format, "\n") {
		escape = safetext.EscapeLines
	}
	return Problem{d.file, n.Line, n.Column, at, escape(fmt.Sprintf(format, args...))}
}

// problem records what is wrong with the value at a path.
func (d *decoder) problem(at, format string, args ...any) {
	d.problemAt(d.position(at), at, format, args...)
}

// check records a problem unless the value at the path has one already: a
// mistake is told once.
func (d *decoder) check(wrong bool, at, format string, args ...any) {
	if wrong && d.isValid(at) {
		d.problem(at, format, args...)
	}
}

// warn records something that is probably not meant.
func (d *decoder) warn(suspicious bool, at, format string, args ...any) {
	if n := d.position(at); suspicious && len(d.warnings) < maxProblems {
		d.warnings = append(d.warnings, d.newProblem(n, at, format, args...))
	}
}

// position finds where a path stands in the file: itself, else the nearest
// enclosing value that is there, else the beginning.
func (d *decoder) position(at string) *yaml.Node {
	for at != "" && d.nodes[at] == nil {
		at = at[:max(0, strings.LastIndexAny(at, ".["))]
	}
	return cmp.Or(d.nodes[at], newPosition(1, 1))
}

// newPosition is a position without a value.
func newPosition(line, column int) *yaml.Node { return &yaml.Node{Line: line, Column: column} }

// isSet reports whether the file itself gives a value at this path.
func (d *decoder) isSet(at string) bool { return d.nodes[at] != nil }

// isValid reports whether none of the paths has a problem.
func (d *decoder) isValid(paths ...string) bool {
	return !slices.ContainsFunc(paths, func(at string) bool { return d.bad[at] })
}

// join names the value that a key leads to from a path. A key that would not be
// readable there is quoted.
func join(at, key string) string {
	if key == "" || len(key) > 128 || notInID.MatchString(key) {
		key = strconv.Quote(shorten(key))
	}
	return strings.TrimPrefix(at+"."+key, ".")
}

// index names an item of the list at a path, counted from 0.
func index(at string, i int) string { return at + "[" + strconv.Itoa(i) + "]" }

// shorten keeps quoted values readable in a message, and hides the password of a URL.
func shorten(s string) string {
	const most = 60
	s = safetext.HideUserinfo(s) // first, because the cut may remove the @
	if len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most], "") + "…" // without half a character
}
