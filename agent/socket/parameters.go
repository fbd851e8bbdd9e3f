package socket

import (
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/parse"
)

// The bounds of parameters.
const (
	maxPull = 10_000
	maxWait = 5 * time.Minute
	maxPeek = 1_000
	maxKeys = 10_000
	maxDead = 1_000 // dead letters of one list, and of one retry by number
)

// parameters are those of a query. The first thing that is wrong with them stays in wrong.
type parameters struct {
	url.Values
	err error
}

// parse reads a query: each parameter at most once, and only those with these names.
func (p *parameters) parse(query string, allowed []string) error {
	if query == "" {
		return nil
	}
	var err error
	if p.Values, err = url.ParseQuery(query); err != nil {
		return badRequest("the query cannot be read: %v", err)
	}
	for name, values := range p.Values { // which of several mistakes is named first does not matter
		switch {
		case len(allowed) == 0:
			return badRequest("parameter %.64q: this call takes none; remove it", name)
		case !slices.Contains(allowed, name):
			return badRequest("parameter %.64q is unknown here; this call takes %s", name, strings.Join(allowed, ", "))
		case len(values) > 1:
			return badRequest("parameter %s is given %d times: give it once", name, len(values))
		}
	}
	return nil
}

// integer returns a number from lowest to highest; absent or empty, it is fallback.
func (p *parameters) integer(name string, lowest, highest, fallback int) int {
	return int(parseBounded(p, name, parse.Int, "a number", int64(lowest), int64(highest), int64(fallback)))
}

// duration returns a duration from lowest to highest; absent or empty, it is fallback.
func (p *parameters) duration(name string, lowest, highest, fallback time.Duration) time.Duration {
	return parseBounded(p, name, parse.Duration, "a duration with a unit, such as 30s; the value can range", lowest, highest, fallback)
}

// flag returns a parameter that is true or false; absent, it is false.
func (p *parameters) flag(name string) bool {
	if !p.Has(name) {
		return false
	}
	on, err := parse.Switch(p.Get(name))
	if p.err == nil && err != nil {
		p.err = badRequest("the parameter %s=%.64q is not valid: use true or false", name, p.Get(name))
	}
	return on
}

func parseBounded[T int64 | time.Duration](p *parameters, name string, read func(string) (T, error), kind string, lowest, highest, fallback T) T {
	text := p.Get(name)
	if text == "" {
		return fallback
	}
	v, err := read(text)
	if p.err == nil && (err != nil || v < lowest || v > highest) {
		p.err = badRequest("the parameter %s=%.64q is not valid%s: use %s from %v to %v", name, text, parse.Detail(err), kind, lowest, highest)
	}
	return v
}
