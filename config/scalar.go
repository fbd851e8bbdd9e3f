package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/internal/parse"
)

// The most that a rate may allow in its period.
const (
	maxStarts = 1_000_000
	maxCost   = 1_000_000_000_000
)

// asReadFunc adapts a parser to kind.read.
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

// readInt refuses 010, which is 8 in YAML 1.1 and 10 in YAML 1.2.
func readInt(s string) (any, error) {
	if octalForm.MatchString(s) {
		return nil, fmt.Errorf("expected a whole number without leading zeros, not %s", shorten(s))
	}
	return asReadFunc(parse.Int)(s)
}

// readSwitch reads a word for on or off. It takes no 1 or 0: in place of a section, they may be amounts.
func readSwitch(s string) (on, ok bool) {
	on, err := parse.Bool(s)
	return on, err == nil && len(strings.TrimSpace(s)) > 1
}

// synonyms are what other programs call the words of our settings.
var synonyms = map[string]string{"warning": "warn"}

// readWord reads one of a few words, in any case. Words that are numbers become numbers.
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

// readMode wants the leading zero, quoted or not: 660 could be meant either way.
func readMode(s string) (any, error) {
	if !modeForm.MatchString(s) {
		return nil, parse.ErrSyntax
	}
	bits, _ := strconv.ParseUint(s, 0, 32) // three octal digits
	if bits < 0o600 {
		return nil, parse.ErrRange
	}
	return fs.FileMode(bits), nil
}

// readLevel finds a level of a queue; nil is one whose levels are not known.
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
