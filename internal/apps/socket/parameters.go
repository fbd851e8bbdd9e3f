package socket

import (
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/base/parse"
)

// Upper limits for query parameters.
const (
	maxPull = 10_000
	maxWait = 5 * time.Minute
	maxPeek = 1_000
	maxKeys = 10_000
	maxDead = 1_000 // dead letters in one listing, or in one retry by sequence number
)

// parameters holds a request's query parameters. Its accessors record the first invalid value in err, so a handler can
// read several parameters and check once.
type parameters struct {
	url.Values
	err error
}

// parse parses a raw query string. It returns an error if a parameter is repeated, or if its name is not in allowed.
func (p *parameters) parse(query string, allowed []string) error {
	if query == "" {
		return nil
	}
	var err error
	if p.Values, err = url.ParseQuery(query); err != nil {
		return badRequest("the query cannot be read: %v", err)
	}
	for name, values := range p.Values { // it does not matter which error is reported first
		switch {
		case len(allowed) == 0:
			return badRequest("parameter %.64q: this call takes none; remove it", name)
		case name == "contains":
			return badRequest("a text to search for must not be in the address, which proxies log: POST it in the body, as docs/protocol.md describes")
		case !slices.Contains(allowed, name):
			return badRequest("parameter %.64q is unknown here; this call takes %s", name, strings.Join(allowed, ", "))
		case len(values) > 1:
			return badRequest("parameter %s is given %d times: give it once", name, len(values))
		}
	}
	return nil
}

// integer returns the named parameter as a number, or fallback if it is absent or empty. A value outside the range from
// lowest to highest sets p.err.
func (p *parameters) integer(name string, lowest, highest, fallback int) int {
	return int(parseBounded(p, name, parse.Int, "a number", int64(lowest), int64(highest), int64(fallback)))
}

// duration returns the named parameter as a duration, or fallback if it is absent or empty. A value outside the range
// from lowest to highest sets p.err.
func (p *parameters) duration(name string, lowest, highest, fallback time.Duration) time.Duration {
	return parseBounded(p, name, parse.Duration, "a duration with a unit, such as 30s; the value can range", lowest, highest, fallback)
}

// flag returns the named boolean parameter, or false if it is absent. An invalid value sets p.err.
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

// parseBounded parses the named query parameter with the given function, and checks that the value is in range. It
// returns fallback if the parameter is absent or empty. An invalid or out-of-range value sets p.err. The kind argument
// describes the expected type in that error's message.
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
