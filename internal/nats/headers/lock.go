package headers

import (
	"errors"
	"fmt"
	"net/textproto"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// The headers of a job's lock. They are the same on the socket and in the stream.
const (
	Lock      = api.HeaderLock
	LockLimit = api.HeaderLockLimit // stored only if it is above 1
)

// CheckLock returns an error if a lock's name is too long or is not valid UTF-8.
func CheckLock(name string) error {
	switch {
	case len(name) > api.MaxLock:
		return fmt.Errorf("the lock's name has %d bytes, but the limit is %d: use a shorter name, or a hash of the name", len(name), api.MaxLock)
	case !utf8.ValidString(name):
		return errors.New("the lock's name is not valid UTF-8")
	}
	return nil
}

// ParseLock decodes the value of the [Lock] header into the lock's name. Even with an error it returns a usable name,
// which is always the same for the same value. So if a client publishes directly to NATS with a malformed lock header,
// its jobs still exclude each other.
func ParseLock(value string) (string, error) {
	value = textproto.TrimString(value)
	name, err := url.PathUnescape(value)
	if err != nil {
		name, err = value, errors.New("the lock's name has an invalid % escape: write a literal % sign as %25")
	} else {
		err = CheckLock(name)
	}
	if err != nil {
		name = strings.ToValidUTF8(name[:min(len(name), api.MaxLock)], "?")
	}
	return name, err
}

// ParseLockLimit parses the value of the [LockLimit] header. It returns 0 for the default limit of 1, and on an error.
func ParseLockLimit(value string) (int, error) {
	limit, err := parse.Int(value)
	if err != nil || limit < 1 || limit > api.MaxLockLimit {
		return 0, invalidValueError("lock limit", value, err, fmt.Sprintf("a whole number from 1 to %d", api.MaxLockLimit))
	}
	if limit == 1 {
		return 0, nil
	}
	return int(limit), nil
}

// SetLock writes a job's lock name and lock limit into h. It writes nothing if name is empty, and omits a limit of 1 or
// less.
func SetLock(h map[string][]string, name string, limit int) {
	if name == "" {
		return
	}
	h[Lock] = []string{url.PathEscape(name)}
	if limit > 1 {
		h[LockLimit] = []string{strconv.Itoa(limit)}
	}
}
