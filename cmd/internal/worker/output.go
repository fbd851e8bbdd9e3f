package worker

import (
	"bytes"
	"io"
	"strings"
	"sync"
	"unicode"
)

// maxPartialLine is the number of bytes at which an unfinished line is written out without waiting for its newline.
const maxPartialLine = 4 << 10

// maxTail is the number of trailing stderr bytes that are kept for a job's error. It leaves room in the error for the
// exit status and the last line.
const maxTail = 3 << 10

// tailWriter forwards a command's stderr in whole lines, so that the output of concurrent commands does not mix within
// a line. It also keeps the last lines for the job's error message.
type tailWriter struct {
	to io.Writer

	mu      sync.Mutex // a process that was not waited for may still write
	partial []byte     // the unfinished line
	tail    []byte     // the last lines: at most maxTail bytes, or a single longer line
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

// flushLocked forwards the first end bytes of the buffer, and adds them to the tail. It ignores write errors, because a
// broken stderr should not fail the command.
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

// finish flushes any unfinished line, and returns the last line that is not blank. If the tail has indented lines,
// which suggest a stack trace, it appends the whole tail to the result.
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
