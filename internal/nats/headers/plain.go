package headers

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// Lifetime is the header in which publishers give a job's TTL on the socket. For a plain NATS publisher, the TTL counts
// from the time at which the message was stored.
const Lifetime = api.HeaderTTL

// ErrUnknown means that a header starts with Fairlead- but is not one that Fairlead defines.
var ErrUnknown = errors.New("there is no such header: check its spelling")

var (
	errSocketOnly = errors.New("this header does not work when you publish directly to NATS: publish on the agent's socket")
	errInSubject  = errors.New("this header is ignored, because the NATS subject sets the priority level and the tenant. Publish to PREFIX.q.QUEUE.LEVEL.KEY")
	errCompress   = errors.New("Fairlead does not compress jobs that you publish directly to NATS. Compress the payload yourself, and set Content-Encoding: gzip")
)

// ParseLifetime parses the value of the [Lifetime] header, which must be a positive duration. On an error it returns 0.
func ParseLifetime(value string) (time.Duration, error) {
	ttl, err := parse.Duration(value)
	if err == nil && ttl <= 0 {
		return 0, parse.ErrRange
	}
	return ttl, err
}

// IsDelay reports whether a header is Fairlead-Delay or Fairlead-At.
func IsDelay(name string) bool {
	return strings.EqualFold(name, api.HeaderDelay) || strings.EqualFold(name, api.HeaderAt)
}

// DelayOf returns the longest valid delay in the headers of a message that was stored at the given time, or 0.
func DelayOf(h map[string][]string, stored time.Time) (longest time.Duration) {
	for name, values := range h { // order does not matter
		if len(values) > 0 && IsDelay(name) {
			delay, _ := ParseDelay(name, values[0], stored) // the leader logs an invalid delay
			longest = max(longest, delay)
		}
	}
	return longest
}

// ParseDelay parses a Fairlead-Delay or Fairlead-At header, and returns the job's delay. The delay counts from the
// given time, at which the message was stored. On an error it returns 0.
func ParseDelay(name, value string, stored time.Time) (delay time.Duration, err error) {
	if strings.EqualFold(name, api.HeaderAt) {
		var at time.Time
		at, err = parse.Time(value)
		delay = max(at.Sub(stored), 0)
	} else {
		delay, err = parse.Duration(value)
	}
	if err != nil {
		return 0, err
	}
	if delay < 0 || delay > parse.Horizon {
		return 0, errors.New("a delay must be between 0s and " + parse.HorizonText)
	}
	return delay, nil
}

// applicationName returns the application's name for a prefixed header, such as "x-name" for Fairlead-Header-X-Name. It
// returns "" if the header lacks that prefix, or if the name is reserved.
func applicationName(name string) string {
	if !hasPrefixFold(name, api.HeaderPrefix) {
		return ""
	}
	name = name[len(api.HeaderPrefix):]
	if isNATSHeader(name) || IsOwn(name) || strings.EqualFold(name, ContentType) || strings.EqualFold(name, encodingHeader) {
		return ""
	}
	return strings.ToLower(name)
}

// IsOwn reports whether a header begins with Fairlead-.
func IsOwn(name string) bool { return hasPrefixFold(name, ownPrefix) }

// Unheeded validates a Fairlead-* header of a stored message. It returns an error that explains why the header is
// ignored, or nil if the header takes effect. It is needed for clients that publish directly to NATS, because they
// bypass the checks that an agent makes before it stores a job.
func Unheeded(name, value string) (err error) {
	is := func(known string) bool { return strings.EqualFold(name, known) }
	switch {
	case is(ID), is(Plan), is(sizeHeader), is(Delayed), is(Published), is(StandIn), is(Steps), hasPrefixFold(name, originPrefix), applicationName(name) != "":
	case is(Stored), is(Revived), is(RerunOf):
	case is("Fairlead-Dead"): // a source has copied a dead letter
	case is(Weight):
		_, err = parse.Weight(value)
	case is(Expires):
		_, err = parse.Time(value)
	case is(Lifetime):
		_, err = ParseLifetime(value)
	case is(Kind):
		_, err = ParseKind(value)
	case is(Lock):
		if _, err = ParseLock(value); err != nil {
			err = fmt.Errorf("%w. The agent uses the raw header instead, cut to %d bytes", err, api.MaxLock)
		}
	case is(LockLimit):
		_, err = ParseLockLimit(value)
	case is(Dedup):
		_, err = ParseDedup(value)
	case is(Cost):
		_, err = ParseCost(value)
	case is(Timeout):
		_, err = ParseTimeout(value)
	case is(Replace) && strings.HasPrefix(value, "{"): // an agent wrote this JSON
	case IsDelay(name): // ParseDelay checks it, against the time at which the message was stored
	case is(Replace):
		err = errSocketOnly
	case is(api.HeaderPriority), is(api.HeaderKey):
		err = errInSubject
	case is(api.HeaderCompress):
		err = errCompress
	default:
		err = ErrUnknown
	}
	return err
}
