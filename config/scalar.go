package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/internal/base/parse"
)

// The largest numbers that a Rate and a CostRate may allow per period.
const (
	maxStarts = 1_000_000
	maxCost   = 1_000_000_000_000
)

// asReadFunc adapts a typed parser to the signature of kind.read.
func asReadFunc[T any](read func(string) (T, error)) func(string) (any, error) {
	return func(s string) (any, error) {
		x, err := read(s)
		if err != nil {
			return nil, err
		}
		return x, nil
	}
}

var octalForm = regexp.MustCompile(`^[-+]?0[0-9]+$`)

// readInt parses a whole number. It refuses leading zeros, because 010 is 8 in YAML 1.1 and 10 in YAML 1.2.
func readInt(s string) (any, error) {
	if octalForm.MatchString(s) {
		return nil, fmt.Errorf("expected a whole number without leading zeros, not %s", shorten(s))
	}
	return asReadFunc(parse.Int)(s)
}

// readSwitch parses a boolean word, such as true or off. ok is false for other input, including 1 and 0, which could be
// meant as amounts when they replace a section.
func readSwitch(s string) (on, ok bool) {
	on, err := parse.Bool(s)
	return on, err == nil && len(strings.TrimSpace(s)) > 1
}

// synonyms maps words that other programs use to the equivalent values of our settings.
var synonyms = map[string]string{"warning": "warn"}

// readWord returns a parser that accepts one of words, ignoring case. The parser returns a numeric word as an int.
func readWord(words []string) func(string) (any, error) {
	return func(s string) (any, error) {
		if n, err := readInt(s); err == nil {
			s = fmt.Sprint(n)
		}
		i, err := parse.Name(cmp.Or(synonyms[strings.ToLower(s)], s), words)
		if err != nil {
			return nil, err
		}
		if n, err := strconv.Atoi(words[i]); err == nil {
			return n, nil
		}
		return words[i], nil
	}
}

func readSync(s string) (any, error) {
	if strings.EqualFold(s, "always") {
		return SyncAlways, nil
	}
	return asReadFunc(parse.Duration)(s)
}

func readRate(s string) (any, error) {
	r, err := readFrequency(s, maxStarts)
	return Rate{int(r.Count), r.Per}, err
}

func readCostRate(s string) (any, error) {
	r, err := readFrequency(s, maxCost)
	return CostRate{r.Count, r.Per}, err
}

// readFrequency parses a rate such as 100/s, whose count must be from 1 to most. "" and "0" give the zero value, which
// means no limit.
func readFrequency(s string, most int64) (parse.Frequency, error) {
	if s == "" || s == "0" { // no limit, as for the other limits
		return parse.Frequency{}, nil
	}
	r, err := parse.Rate(s)
	if err == nil && (r.Count < 1 || r.Count > most) {
		return parse.Frequency{}, parse.ErrRange
	}
	return r, err
}

// readMode parses an octal file mode, which must let the owner read and write. It requires the leading zero even in
// quotes, because 660 could be meant as octal or as decimal.
func readMode(s string) (any, error) {
	if !modeForm.MatchString(s) {
		return nil, parse.ErrSyntax
	}
	bits, _ := strconv.ParseUint(s, 0, 32) // cannot fail: three octal digits
	if bits < 0o600 {
		return nil, parse.ErrRange
	}
	return fs.FileMode(bits), nil
}

// readLevel parses the name or number of one of q's priority levels. q is nil if the queue's levels are unknown, and
// readLevel then returns neither a value nor an error.
func readLevel(s string, q *Queue) (any, error) {
	if q == nil {
		return nil, nil
	}
	n, err := parse.Level(s, q.Levels, q.LevelNames)
	if err == nil {
		return n, nil
	}
	choices := "0 to " + strconv.Itoa(q.Levels-1)
	if len(q.LevelNames) > 0 {
		choices = oneOf(q.LevelNames)
	} else if q.Levels == 1 {
		choices = "0, or give the queue more priority_levels"
	}
	if errors.Is(err, parse.ErrRange) {
		return nil, fmt.Errorf("the value is %s, but the queue has no such level: write %s", shorten(s), choices)
	}
	return nil, fmt.Errorf("the queue has no level %q%s: write %s", shorten(s), parse.Detail(err), choices)
}
