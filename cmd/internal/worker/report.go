package worker

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/parse"
)

const (
	// maxReportLine bounds one line, and so an output. The agent takes no longer settlement.
	maxReportLine = 4 << 20
	// endOfReport is written by the worker once the command has exited. The end of the pipe would not do: a background process may hold it open.
	endOfReport = "\x00"
)

// report reads the lines that a command writes to file descriptor 3.
type report struct {
	message *client.Message
	pipe    *os.File      // the command's end
	done    chan struct{} // closed when the fields below are final

	verdict func(error) error // nil: the exit code decides
	snoozed bool
	err     error // the first line that made no sense
}

func openReport(m *client.Message) (*report, error) {
	in, out, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	r := &report{message: m, pipe: out, done: make(chan struct{})}
	go func() {
		defer close(r.done)
		r.read(in)
		_ = in.Close()
	}()
	return r, nil
}

func (r *report) read(in io.Reader) {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, maxReportLine)
	for lines.Scan() && lines.Text() != endOfReport {
		if err := r.apply(lines.Text()); err != nil && r.err == nil {
			r.err = fmt.Errorf("%.80q: %w", lines.Text(), err)
		}
	}
	r.err = errors.Join(r.err, lines.Err())
}

func (r *report) apply(line string) error {
	word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
	rest = strings.TrimSpace(rest)
	switch word {
	case "":
		return nil
	case "progress":
		return r.message.SetProgress(json.RawMessage(rest))
	case "output":
		return r.message.SetOutput(json.RawMessage(rest))
	case "cost":
		cost, err := parse.Int(rest)
		if err != nil {
			return errors.New("write a whole number")
		}
		return r.message.SetCost(cost)
	case "reject":
		r.snoozed = false
		r.verdict = func(exit error) error {
			if rest != "" {
				exit = errors.New(rest)
			}
			return client.Reject(exit)
		}
		return nil
	case "snooze":
		return r.snooze(rest)
	}
	return errors.New("begin the line with progress, output, cost, snooze or reject")
}

func (r *report) snooze(text string) error {
	text, wholeKey := strings.CutSuffix(text, " "+api.ScopeKey)
	delay, err := parse.Duration(strings.TrimSpace(text))
	if err != nil || delay < 0 {
		return errors.New(`write "snooze 30s", or "snooze 30s key" for the whole tenant`)
	}
	snooze := client.Snooze
	if wholeKey {
		snooze = client.SnoozeKey
	}
	r.snoozed = true
	r.verdict = func(exit error) error { return snooze(delay, exit) }
	return nil
}

// close reads the rest, and returns the job's result given how its command exited.
func (r *report) close(exit error) error {
	_, _ = r.pipe.WriteString("\n" + endOfReport + "\n") // fails only if the reader has ended already
	_ = r.pipe.Close()
	<-r.done
	switch {
	case r.err != nil:
		r.snoozed = false
		return errors.Join(exit, fmt.Errorf("file descriptor 3: %w", r.err))
	case r.verdict != nil:
		return r.verdict(exit)
	}
	return exit
}
