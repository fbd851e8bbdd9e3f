package worker

import (
	"bytes"
	"io"
	"strings"
	"sync"
	"unicode"
)

// maxKept bounds how much of one line is kept, in bytes.
const maxKept = 4 << 10

// maxTail leaves room in a reason for the exit status and the last line.
const maxTail = 3 << 10

// lastLine passes on whole lines, so that those of several commands do not mix. It keeps the last ones for the job's error.
type lastLine struct {
	to io.Writer

	mu   sync.Mutex // a command that was not waited for may still write
	rest []byte     // the unfinished line
	tail []byte     // the last lines, at most maxTail bytes or else one line
}

func (l *lastLine) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rest = append(l.rest, p...)
	end := bytes.LastIndexByte(l.rest, '\n') + 1
	if len(l.rest)-end >= maxKept {
		end = len(l.rest)
	}
	l.passLocked(end)
	return len(p), nil
}

// passLocked passes on the first end bytes. A stderr that cannot be written is no reason to fail the command.
func (l *lastLine) passLocked(end int) {
	if text := bytes.TrimRightFunc(l.rest[:end], unicode.IsSpace); len(text) > 0 {
		tail := append(append(l.tail, '\n'), text...)
		for more := true; more && len(tail) > maxTail; {
			var later []byte
			if _, later, more = bytes.Cut(tail, []byte("\n")); more {
				tail = later
			}
		}
		l.tail = append(l.tail[:0], tail...)
	}
	_, _ = l.to.Write(l.rest[:end])
	l.rest = l.rest[:copy(l.rest, l.rest[end:])]
}

// finish passes on the unfinished line, and returns the last one that is not blank. Indented lines before it suggest a stack trace, so
// then all the last lines follow.
func (l *lastLine) finish() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.passLocked(len(l.rest))
	tail := strings.TrimSpace(string(l.tail))
	last := strings.TrimSpace(tail[strings.LastIndexByte(tail, '\n')+1:])
	if strings.Contains(tail, "\n  ") || strings.Contains(tail, "\n\t") {
		return last + "\n" + tail
	}
	return last
}
