package worker

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/base/parse"
)

const (
	// maxReportLine is the maximum size of a line on file descriptor 3, and of a job's output, in bytes. The agent
	// accepts no larger settlement, so an output that is truncated at this size is dropped.
	maxReportLine = 4 << 20
	// maxDurationWords is the maximum number of words in a snooze's duration. It is enough for "1 day 2 hours 3 minutes
	// 4 seconds".
	maxDurationWords = 8
	// endOfReport is the marker line that the worker writes to the report pipe after the command has exited. The reader
	// cannot wait for EOF instead, because a background process may keep the pipe open.
	endOfReport = "\x00"
)

var errSnooze = errors.New(`write "snooze 30s", "snooze 30s key" for the whole tenant, or "snooze 30s queue" for all tenants. You can add a reason, as in "snooze 30s queue: provider down"`)

// report reads the lines that a command writes to file descriptor 3, and applies them to its job. An invalid line only
// causes a warning. The exception is an invalid snooze, which fails the attempt, because the command has signalled that
// its work is not done.
type report struct {
	message  *client.Message
	warnings io.Writer
	pipe     *os.File      // the write end, which the command inherits
	done     chan struct{} // closed when the fields below are final

	output    []byte            // nil if the command reported no output
	continues bool              // the output's first line is not valid JSON, so lines without a keyword continue it
	outcome   func(error) error // maps the exit error to the job's result; nil keeps the exit error
	warned    bool
}

// openReport creates the pipe for job m's report, and starts a goroutine that reads it. The caller must call close
// after the command has exited.
func openReport(m *client.Message, warnings io.Writer) (*report, error) {
	in, out, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	r := &report{message: m, warnings: warnings, pipe: out, done: make(chan struct{})}
	go func() {
		defer close(r.done)
		r.read(bufio.NewReader(in))
		_ = in.Close()
	}()
	return r, nil
}

func (r *report) read(in *bufio.Reader) {
	for {
		line, err := readLine(in)
		if err != nil || line == endOfReport {
			break
		}
		r.warn(line, r.apply(line))
	}
	if r.output != nil {
		r.warn("output", r.message.SetOutput(jsonOrText(strings.TrimSpace(string(r.output)))))
	}
}

// readLine returns the next line from in, truncated to maxReportLine bytes.
func readLine(in *bufio.Reader) (string, error) {
	var line []byte
	for {
		part, more, err := in.ReadLine()
		line = appendBounded(line, part)
		if !more {
			return string(line), err
		}
	}
}

func appendBounded(text, more []byte) []byte {
	return append(text, more[:min(len(more), maxReportLine-len(text))]...)
}

// warn prints a warning that line was ignored because of err. It does nothing if err is nil, and warns at most once per
// job.
func (r *report) warn(line string, err error) {
	if err != nil && !r.warned {
		r.warned = true
		fmt.Fprintf(r.warnings, "fairlead: job %d of %s: ignoring %.80q on file descriptor 3: %v\n", r.message.Seq, r.message.Queue, line, err)
	}
}

// jsonOrText returns text as a json.RawMessage if it is valid JSON, and otherwise as a string.
func jsonOrText(text string) any {
	if json.Valid([]byte(text)) {
		return json.RawMessage(text)
	}
	return text
}

// apply handles one line of the report. It returns an error if the line is invalid and was ignored.
func (r *report) apply(line string) error {
	word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
	rest = strings.TrimSpace(rest)
	continues := r.continues
	r.continues = false
	switch word {
	case "progress":
		return r.message.SetProgress(jsonOrText(rest))
	case "output":
		r.output = append([]byte{}, rest...)
		r.continues = !json.Valid(r.output)
	case "cost":
		return setCost(r.message, rest)
	case "reject":
		r.outcome = func(exit error) error { return client.Reject(reasonOr(rest, exit)) }
	case "snooze":
		r.applySnooze(line, strings.Fields(rest))
	default:
		r.continues = continues
		if continues {
			r.output = appendBounded(r.output, []byte("\n"+line))
		} else if word != "" {
			return errors.New("begin the line with progress, output, cost, snooze or reject")
		}
	}
	return nil
}

// setCost parses text as a number, and sets it as the actual cost of job m. A fraction is rounded up.
func setCost(m *client.Message, text string) error {
	if cost, err := parse.Int(text); err == nil {
		return m.SetCost(cost)
	}
	if cost, err := strconv.ParseFloat(text, 64); err == nil && cost >= 0 && cost <= api.MaxCost {
		return m.SetCost(int64(math.Ceil(cost)))
	}
	return fmt.Errorf("write a number from 0 to %d", api.MaxCost)
}

// applySnooze makes the job end with the snooze in words. If that is invalid, the attempt fails with an error that quotes line.
func (r *report) applySnooze(line string, words []string) {
	if r.outcome = parseSnooze(words); r.outcome == nil {
		r.outcome = func(exit error) error {
			return errors.Join(exit, fmt.Errorf("file descriptor 3: %.80q: %w", line, errSnooze))
		}
	}
}

// parseSnooze parses the words that follow "snooze". The delay is the longest prefix of words that is a valid duration. A
// scope and a reason may follow it. The result makes that snooze, and its argument stands in for a missing reason. It is nil
// if there is no valid delay.
func parseSnooze(words []string) func(error) error {
	for n := min(len(words), maxDurationWords); n > 0; n-- {
		delay, err := parse.Duration(strings.Join(words[:n], " "))
		if err != nil || delay < 0 {
			continue
		}
		snooze, reason := client.Snooze, words[n:]
		if len(reason) > 0 && reason[0] == api.ScopeKey {
			snooze, reason = client.SnoozeKey, reason[1:]
		} else if namesQueue(reason) {
			snooze, reason = client.SnoozeQueue, reason[1:]
		}
		return func(other error) error { return snooze(delay, reasonOr(strings.Join(reason, " "), other)) }
	}
	return nil
}

// namesQueue reports whether the words after a snooze's delay select the whole queue: either "queue" alone, or "queue:"
// followed by a reason. A reason such as "queue is full" does not match, because it must not pause all tenants.
func namesQueue(words []string) bool {
	return len(words) == 1 && words[0] == api.ScopeQueue || len(words) > 0 && words[0] == api.ScopeQueue+":"
}

func reasonOr(reason string, exit error) error {
	if reason == "" {
		return exit
	}
	return errors.New(reason)
}

// close finishes reading the report, and returns the job's result. That is the snooze or rejection that the command
// reported, or else exit, the error from running the command.
func (r *report) close(exit error) error {
	_, _ = r.pipe.WriteString("\n" + endOfReport + "\n") // fails only if the reader has already stopped
	_ = r.pipe.Close()
	<-r.done
	if r.outcome != nil {
		return r.outcome(exit)
	}
	return exit
}
