package outbox

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// The client leaves most checks to the agent, whose answer comes too late for a transaction. So this file applies the
// agent's rules that no configuration changes. The tests in dbtest compare each rule with a real agent.
const (
	maxPayload     = 64 << 20
	maxID          = 256
	maxValue       = 1 << 10 // bytes of a content type, traceparent or tracestate
	maxHeaders     = 64
	maxHeaderBytes = 8 << 10
	maxTimeout     = 365 * 24 * time.Hour
)

// The range of PostgreSQL's type numeric, in digits before and after the decimal point.
const (
	maxWholeDigits    = 131072
	maxFractionDigits = 16383
)

var queueName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,48}$`)

// problems collects what is wrong with a job.
type problems []error

func (p *problems) addIf(wrong bool, format string, args ...any) {
	if wrong {
		*p = append(*p, fmt.Errorf(format, args...))
	}
}

func (p *problems) checkLength(name, value string, limit int) {
	p.addIf(len(value) > limit, "%s has %d bytes, but the limit is %d", name, len(value), limit)
}

// checkJob returns all reasons for which no agent would accept the job, or the table could not hold it.
func checkJob(queue string, m *client.Message) error {
	_, keyErr := names.EncodeKey(m.Key)
	p := problems{checkPayload(m.Data), keyErr}
	p.addIf(!queueName.MatchString(queue), "the queue's name %.64q is not valid: use 1 to 48 of A-Z a-z 0-9 _ -", queue)
	p.addIf(strings.Contains(m.Key+m.Lock, "\x00"), "Key or Lock has a NUL character, which PostgreSQL cannot store: leave it out")
	p.checkLength("ID", m.ID, maxID)
	p.checkLength("Kind", strings.Trim(m.Kind, " "), api.MaxKind)
	p.checkLength("Lock", m.Lock, api.MaxLock)
	p.checkLength("ContentType", m.ContentType, maxValue)
	p.addIf(m.LockLimit < 0 || m.LockLimit > api.MaxLockLimit, "LockLimit is %d: use 1 to %d", m.LockLimit, api.MaxLockLimit)
	p.addIf(m.LockLimit != 0 && m.Lock == "", "LockLimit needs a Lock: add a lock, or remove the limit")
	p.addIf(m.Cost != client.ZeroCost && (m.Cost < 0 || m.Cost > api.MaxCost), "Cost is %d: use 1 to %d, or ZeroCost", m.Cost, api.MaxCost)
	_, err := parse.Weight(cmp.Or(m.Weight, "1"))
	p.addIf(err != nil, "Weight %.32q is not valid: use a number above 0 and at most 1000", m.Weight)
	_, err = parse.Bool(cmp.Or(m.Compress, "false"))
	p.addIf(err != nil && !strings.EqualFold(strings.TrimSpace(m.Compress), "gzip"), "Compress %.32q is not valid: use gzip", m.Compress)
	p.checkDuplicates(m)
	p.checkTimes(m)
	p.checkHeaders(m.Headers)
	return errors.Join(p...)
}

func (p *problems) checkDuplicates(m *client.Message) {
	dedup := api.Dedup(strings.ToLower(strings.TrimSpace(string(cmp.Or(m.Dedup, api.DedupWindow)))))
	known := []api.Dedup{api.DedupWindow, api.DedupUnfinished, api.DedupNone}
	p.addIf(!slices.Contains(known, dedup), "Dedup %.32q is not valid: use one of %q", m.Dedup, known)
	replaces, err := parse.Bool(cmp.Or(m.Replace, "false"))
	if err != nil {
		within, err := parse.Duration(m.Replace)
		replaces = err == nil && within > 0
		p.addIf(!replaces, "Replace %.32q is not valid: use true, or a duration such as 5m", m.Replace)
	}
	for name, token := range m.Headers { // order does not matter: at most one name is valid
		if strings.EqualFold(name, api.OnceHeader) && token != "" {
			p.checkLength("the header "+api.OnceHeader, token, api.MaxOnce)
			p.addIf(replaces, "a job cannot have both the header %s and Replace: remove one of them", api.OnceHeader)
		}
	}
	// The agent would accept the row's id, but no other job has that id, so the option would do nothing.
	hasID := strings.TrimSpace(m.ID) != ""
	p.addIf(replaces && !hasID, "Replace needs an ID: give the job the ID of the job that it replaces")
	p.addIf(dedup == api.DedupUnfinished && !hasID, "DedupUnfinished needs an ID: add one")
}

func (p *problems) checkTimes(m *client.Message) {
	wait := m.Delay
	if !m.At.IsZero() {
		wait = time.Until(m.At)
	}
	p.addIf(m.Delay != 0 && !m.At.IsZero(), "the job has both Delay and At: give only one of them")
	p.addIf(wait > parse.Horizon, "the job is due in %v: use a Delay or an At within %s", wait, parse.HorizonText)
	p.addIf(m.TTL < 0 || m.TTL > parse.Horizon, "TTL is %v: use a duration above 0s and at most %s", m.TTL, parse.HorizonText)
	p.addIf(m.TTL > 0 && wait >= m.TTL, "the job would expire before it is due: use a TTL above %v", wait)
	p.addIf(m.Timeout < 0 || m.Timeout > maxTimeout, "Timeout is %v: use a duration above 0s and at most a year", m.Timeout)
}

func (p *problems) checkHeaders(headers map[string]string) {
	seen, size := map[string]bool{}, 0
	for _, given := range slices.Sorted(maps.Keys(headers)) {
		name := strings.ToLower(given)
		if name == "traceparent" || name == "tracestate" {
			p.checkLength(name, headers[given], maxValue)
			continue
		}
		reserved := name == "content-type" || name == "content-encoding" || strings.HasPrefix(name, "nats-") || strings.HasPrefix(name, "fairlead-")
		p.addIf(reserved, "the header name %.64q is reserved: use another name", given)
		p.addIf(seen[name], "the header %.64q is given twice, with different capitalisation", name)
		seen[name] = true
		size += len(name) + len(headers[given])
	}
	p.addIf(len(seen) > maxHeaders || size > maxHeaderBytes,
		"a job can have at most %d headers, with %d bytes in total: put the rest into the payload", maxHeaders, maxHeaderBytes)
}

// checkPayload returns an error unless data is JSON that PostgreSQL's type jsonb accepts. An error from PostgreSQL itself
// would abort the app's transaction. The same rules apply on SQLite, so that a test on it predicts PostgreSQL.
func checkPayload(data []byte) error {
	switch {
	case len(data) > maxPayload:
		return fmt.Errorf("the payload has %d bytes, but the limit is %d: store the data elsewhere, and publish a reference to it", len(data), maxPayload)
	case !json.Valid(data) || !utf8.Valid(data):
		return errors.New("the payload is not JSON in UTF-8: encode it as JSON, or use {} for a job without a payload")
	}
	// The loop relies on the syntax being valid.
	for i, inString := 0, false; i < len(data); {
		length, err := 1, error(nil)
		switch c := data[i]; {
		case c == '"':
			inString = !inString
		case c == '\\':
			length, err = checkEscape(data[i:])
		case !inString && c >= '0' && c <= '9':
			length, err = checkNumber(data[i:])
		}
		if err != nil {
			return fmt.Errorf("byte %d of the payload: %w", i, err)
		}
		i += length
	}
	return nil
}

// checkEscape checks the escape at the start of text, and returns its length.
func checkEscape(text []byte) (int, error) {
	const length = len(`\u0000`)
	first, ok := codeUnit(text)
	switch {
	case !ok:
		return len(`\n`), nil
	case first == 0:
		return 0, errors.New(`PostgreSQL cannot store \u0000: remove the character, or encode the value as base64`)
	case !utf16.IsSurrogate(first):
		return length, nil
	}
	if second, _ := codeUnit(text[length:]); utf16.DecodeRune(first, second) == utf8.RuneError {
		return 0, fmt.Errorf("%s is half of a surrogate pair, which PostgreSQL cannot store: cut text between characters", text[:length])
	}
	return 2 * length, nil
}

// codeUnit returns the value of the \u escape at the start of text, if there is one.
func codeUnit(text []byte) (rune, bool) {
	if !bytes.HasPrefix(text, []byte(`\u`)) {
		return 0, false
	}
	unit, err := strconv.ParseUint(string(text[2:6]), 16, 16)
	return rune(unit), err == nil
}

// checkNumber checks the number without a sign at the start of text, and returns its length.
func checkNumber(text []byte) (int, error) {
	length := len(text) - len(bytes.TrimLeft(text, "0123456789.eE+-"))
	digits, exponent := text[:length], int64(0)
	if i := bytes.IndexAny(digits, "eE"); i >= 0 {
		exponent, _ = strconv.ParseInt(string(digits[i+1:]), 10, 32) // an overflow gives the largest value
		digits = digits[:i]
	}
	whole, fraction, _ := bytes.Cut(digits, []byte("."))
	if int64(len(whole))+exponent > maxWholeDigits || int64(len(fraction))-exponent > maxFractionDigits {
		return 0, fmt.Errorf("the number %.32s is beyond the range of PostgreSQL: write it as a string", text[:length])
	}
	return length, nil
}
