package worker

import (
	"bytes"
	"io"
	"strings"
	"sync"
	"unicode"
)

// maxPartialLine bounds how much of one line is kept, in bytes.
const maxPartialLine = 4 << 10

// maxTail leaves room in a reason for the exit status and the last line.
const maxTail = 3 << 10

// tailWriter passes on whole lines, so that those of several commands do not mix. It keeps the last ones for the job's error.
type tailWriter struct {
	to io.Writer

	mu      sync.Mutex // a command that was not waited for may still write
	partial []byte     // the unfinished line
	tail    []byte     // the last lines, at most maxTail bytes or else one line
}

func (l *tailWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.partial = append(l.partial, p...)
	end := bytes.LastIndexByte(l.partial, '\n') + 1
	if len(l.partial)-end >= maxPartialLine {
		end = len(l.partial)
	}
	l.flushLocked(end)
	return len(p), nil
}

// flushLocked passes on the first end bytes. A stderr that cannot be written is no reason to fail the command.
func (l *tailWriter) flushLocked(end int) {
	if text := bytes.TrimRightFunc(l.partial[:end], unicode.IsSpace); len(text) > 0 {
		tail := append(append(l.tail, '\n'), text...)
		for more := true; more && len(tail) > maxTail; {
			var later []byte
			if _, later, more = bytes.Cut(tail, []byte("\n")); more {
				tail = later
			}
		}
		l.tail = append(l.tail[:0], tail...)
	}
	_, _ = l.to.Write(l.partial[:end])
	l.partial = l.partial[:copy(l.partial, l.partial[end:])]
}

// finish passes on the unfinished line, and returns the last one that is not blank. Indented lines before it suggest a stack trace, so
// then all the last lines follow.
func (l *tailWriter) finish() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flushLocked(len(l.partial))
	tail := strings.TrimSpace(string(l.tail))
	last := strings.TrimSpace(tail[strings.LastIndexByte(tail, '\n')+1:])
	if strings.Contains(tail, "\n  ") || strings.Contains(tail, "\n\t") {
		return last + "\n" + tail
	}
	return last
}
