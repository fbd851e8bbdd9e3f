package socket

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/parse"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/records/recurring"
)

// utf16Hint returns advice for an error message if the line looks like UTF-16, and "" otherwise. It detects UTF-16 by a
// zero byte next to the first character.
func utf16Hint(line []byte) string {
	const start = 4 // a byte order mark and one character
	if bytes.IndexByte(line[:min(len(line), start)], 0) < 0 {
		return ""
	}
	return "the text looks like UTF-16 without a byte order mark: save the file as UTF-8"
}

// lineHint returns the text of a JSON decoding error for a batch line, and adds the likely cause if it recognises one.
func lineHint(line []byte, err error) string {
	message := err.Error()
	unexpected := func(characters string) bool {
		rest, ok := strings.CutPrefix(message, "invalid character '")
		return ok && strings.ContainsAny(rest[:1], characters) && strings.Contains(rest, "looking for beginning")
	}
	switch {
	case bytes.HasPrefix(line, []byte("[")):
		return parse.ErrArray.Error()
	case strings.HasPrefix(message, "unknown field"):
		return message + `: the payload goes into "data"`
	case unexpected(`\TFNI`):
		return message + ": JSON needs double quotes and lower-case true, false and null, and does not allow NaN or Infinity"
	case unexpected("}]"):
		return message + ": check for a missing value, or a comma before a closing bracket"
	case unexpected("#/"):
		return message + ": JSON has no comments"
	case !bytes.HasPrefix(line, []byte("{")), !bytes.HasSuffix(line, []byte("}")), strings.Contains(message, "follows the JSON value"):
		return message + `: write one whole job on each line, such as {"data":"text"}, and end the line with a line feed, not a comma`
	}
	return message
}

// warnLookalikeHeaders logs a warning for request headers that were probably meant for Fairlead but have no effect,
// such as X-Fairlead-Key.
func (x *exchange) warnLookalikeHeaders() {
	for name := range x.r.Header { // names are canonical
		if strings.HasPrefix(name, "X-Fairlead-") || strings.HasPrefix(name, "Fairlead_") {
			x.throttled.Warn("a header of a publish has no effect: Fairlead's headers begin with Fairlead-", "queue", x.queue.Name, "header", fmt.Sprintf("%.64s", name))
		}
	}
}

// warnSurprisingTimes logs a warning if a schedule's cron expression or time zone is probably a mistake. Schedules in
// the configuration file get the same warnings.
func (x *exchange) warnSurprisingTimes(s *recurring.Schedule) {
	ofCron, ofZone := config.Schedule{Cron: s.Times.Cron, Timezone: s.Times.Timezone}.Warnings()
	warn := func(sentence, cause string) {
		if cause != "" {
			x.throttled.Warn(sentence, "queue", x.queue.Name, "key", s.Key, "schedule", s.Name, "cause", cause)
		}
	}
	warn("the cron expression of a schedule is probably not what was meant", ofCron)
	warn("the time zone of a schedule is probably not what was meant", ofZone)
}

// warnMissingKey logs a warning if fair_share.key_from found no tenant key in a job. Otherwise a wrong key_from path
// would silently turn fair share off.
func (x *exchange) warnMissingKey(p *broker.Publication) {
	if from := x.queue.FairShare.KeyFrom; from != nil && p.Key == "" {
		x.throttled.Warn("fair_share.key_from of queue "+x.queue.Name+" found no key in a message, so the job has no tenant",
			"queue", x.queue.Name, "looked_for", cmp.Or(from.Header, from.JSON))
	}
}
