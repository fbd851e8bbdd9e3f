package worker

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

const (
	headerResult = "Fairlead-Result"
	// maxExcerpt is how many bytes of a body go into a job's error.
	maxExcerpt = 3 << 10
)

// answer is a complete response of the app, without the secret.
type answer struct {
	status                 int
	result, cost, location string // headers
	body                   string
	isCut                  bool // body is only the start
}

// isDone demands the header, because a catch-all route, a login page and PHP's die() answer 200 too.
func (a *answer) isDone() bool { return a.status/100 == 2 && a.result == "done" }

// apply sets the cost and the output of job m, and returns its result. An invalid cost or output never fails the job.
func (a *answer) apply(m *client.Message, warnings io.Writer) error {
	if a.cost != "" {
		if err := setCost(m, a.cost); err != nil {
			fmt.Fprintf(warnings, "fairlead: job %d of %s: ignoring %s %.80q: %v\n", m.Seq, m.Queue, api.HeaderCost, a.cost, err)
		}
	}
	switch word, rest, _ := strings.Cut(a.result, " "); {
	case a.isDone():
		if a.body != "" {
			_ = m.SetOutput(a.output()) // the worker logs an output that it drops
		}
		return nil
	case a.result == "reject":
		return client.Reject(a.failure())
	case word == "snooze":
		if snooze := parseSnooze(strings.Fields(rest)); snooze != nil {
			return snooze(reasonOr(a.excerpt(), nil))
		}
	}
	return a.failure()
}

// droppedOutput is an output that cannot be encoded, for the given reason. The job's record then shows that it was dropped.
type droppedOutput string

func (d droppedOutput) MarshalJSON() ([]byte, error) { return nil, errors.New(string(d)) }

func (a *answer) output() any {
	switch {
	case a.isCut:
		return droppedOutput(fmt.Sprintf("the response's body has more than %d bytes", maxReportLine))
	case !utf8.ValidString(a.body):
		return droppedOutput("the response's body is not UTF-8")
	}
	return jsonOrText(a.body)
}

// excerpt returns the start of the body.
func (a *answer) excerpt() string {
	text := strings.TrimSpace(a.body)
	return strings.ToValidUTF8(text[:min(len(text), maxExcerpt)], "\uFFFD")
}

// failure describes an answer that is not done, with its status and the start of its body.
func (a *answer) failure() error {
	text := fmt.Sprint("HTTP ", a.status)
	switch {
	case a.result == "fail", a.result == "reject":
	case a.result != "":
		text += fmt.Sprintf(` with %s %.80q (send "done" with a 2xx, "fail", "reject" or "snooze 30s")`, headerResult, a.result)
	case a.status/100 == 2:
		text += " without " + headerResult
	case a.location != "":
		text += fmt.Sprintf(" to %.200s", a.location)
	}
	if excerpt := a.excerpt(); excerpt != "" {
		text += ": " + excerpt
	}
	return errors.New(text)
}
