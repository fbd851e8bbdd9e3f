package command

import (
	"io"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/cmd/internal/logbuffer"
	"github.com/fairlead/fairlead/config"
)

const (
	// logBufferBytes is how much of its log an agent holds while stderr is not being read.
	logBufferBytes = 1 << 20
	// logFlushTimeout is how long a command waits for stderr to take the buffered lines.
	logFlushTimeout = 2 * time.Second
)

// logger returns a logger that writes to stderr, with the level and format in l.
func (a *app) logger(l config.Log) hclog.Logger {
	colour := hclog.ColorOff
	if l.Format == "text" && a.useColour(a.stderr) {
		colour = hclog.ForceColor
	}
	return hclog.New(&hclog.LoggerOptions{
		Name:       "fairlead",
		Level:      hclog.LevelFromString(l.Level),
		Output:     a.diagnostics(),
		JSONFormat: l.Format != "text",
		Color:      colour,
		TimeFormat: "2006-01-02T15:04:05.000Z07:00",
	})
}

// agentLogger is like logger, but the result never waits for stderr. The command's later messages pass through the same
// buffer, so that they follow the log and cannot hold up the exit. A command calls agentLogger at most once.
func (a *app) agentLogger(l config.Log) hclog.Logger {
	unbuffered := a.logger(l)
	a.logBuffer = logbuffer.New(a.stderr, logBufferBytes, func(lines int) {
		unbuffered.Error("log lines were dropped, because stderr was not read fast enough", "lines", lines)
	})
	return a.logger(l)
}

// diagnostics returns the writer for logs, warnings and errors, which is stderr or the buffer in front of it.
func (a *app) diagnostics() io.Writer {
	if a.logBuffer != nil {
		return a.logBuffer
	}
	return a.stderr
}

// flushLog waits up to logFlushTimeout until the buffered lines have reached stderr.
func (a *app) flushLog() {
	if a.logBuffer != nil {
		a.logBuffer.Flush(logFlushTimeout)
	}
}
