package socket

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/internal/recurring"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/parse"
)

// wideHint recognises UTF-16 by the zero byte beside the line's first character.
func wideHint(line []byte) string {
	const start = 4 // a byte order mark and one character
	if bytes.IndexByte(line[:min(len(line), start)], 0) < 0 {
		return ""
	}
	return "the text looks like UTF-16 without a byte order mark: save the file as UTF-8"
}

// lineHint adds the usual cause to an error of the JSON decoder.
func lineHint(line []byte, err error) string {
	said := err.Error()
	met := func(characters string) bool {
		rest, ok := strings.CutPrefix(said, "invalid character '")
		return ok && strings.ContainsAny(rest[:1], characters) && strings.Contains(rest, "looking for beginning")
	}
	switch {
	case bytes.HasPrefix(line, []byte("[")):
		return parse.ErrArray.Error()
	case strings.HasPrefix(said, "unknown field"):
		return said + `: the payload goes into "data"`
	case met(`\TFNI`):
		return said + ": JSON needs double quotes and lower-case true, false and null, and does not allow NaN or Infinity"
	case met("}]"):
		return said + ": check for a missing value, or a comma before a closing bracket"
	case met("#/"):
		return said + ": JSON has no comments"
	case !bytes.HasPrefix(line, []byte("{")), !bytes.HasSuffix(line, []byte("}")), strings.Contains(said, "follows the JSON value"):
		return said + `: write one whole job on each line, such as {"data":"text"}, and end the line with a line feed, not a comma`
	}
	return said
}

// noteLookalikes warns of request headers that were probably meant for Fairlead, such as X-Fairlead-Key.
func (x *exchange) noteLookalikes() {
	for name := range x.r.Header { // in canonical form
		if strings.HasPrefix(name, "X-Fairlead-") || strings.HasPrefix(name, "Fairlead_") {
			x.throttled.Warn("a header of a publish has no effect: Fairlead's headers begin with Fairlead-", "queue", x.queue.Name, "header", fmt.Sprintf("%.64s", name))
		}
	}
}

// noteSurprisingTimes logs the warnings that the same times would get in the configuration file.
func (x *exchange) noteSurprisingTimes(s *recurring.Schedule) {
	ofCron, ofZone := config.Schedule{Cron: s.Times.Cron, Timezone: s.Times.Timezone}.Warnings()
	warn := func(sentence, cause string) {
		if cause != "" {
			x.throttled.Warn(sentence, "queue", x.queue.Name, "key", s.Key, "schedule", s.Name, "cause", cause)
		}
	}
	warn("the cron expression of a schedule is probably not what was meant", ofCron)
	warn("the time zone of a schedule is probably not what was meant", ofZone)
}

// noteMissingKey warns of a message in which key_from found nothing: a wrong path would otherwise switch fair share off unnoticed.
func (x *exchange) noteMissingKey(p *broker.Publication) {
	if from := x.queue.FairShare.KeyFrom; from != nil && p.Key == "" {
		x.throttled.Warn("fair_share.key_from of queue "+x.queue.Name+" found no key in a message, so the job has no tenant",
			"queue", x.queue.Name, "looked_for", cmp.Or(from.Header, from.JSON))
	}
}
