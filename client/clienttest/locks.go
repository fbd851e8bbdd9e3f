package clienttest

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/fairlead/fairlead/agent/api"
)

// readLock parses the lock headers of a publish request, and sets the lock on m.
func (m *Message) readLock(h http.Header) *api.Error {
	name, err := url.PathUnescape(h.Get(api.HeaderLock))
	if err != nil {
		return badRequest(errors.New("the lock's name has an invalid % escape: write a literal % sign as %25"))
	}
	text := h.Get(api.HeaderLockLimit)
	if text == "" {
		return m.setLock(name, 0)
	}
	limit, err := strconv.Atoi(text)
	if err != nil || limit == 0 {
		return badLockLimit(text)
	}
	return m.setLock(name, limit)
}

// setLock validates a lock's name and limit, and sets them on m. A limit of 0 means that none was given. The fake does
// not enforce locks.
func (m *Message) setLock(name string, limit int) *api.Error {
	switch {
	case len(name) > api.MaxLock:
		return badRequest(fmt.Errorf("the lock's name has %d bytes, but the limit is %d", len(name), api.MaxLock))
	case limit < 0 || limit > api.MaxLockLimit:
		return badLockLimit(strconv.Itoa(limit))
	case name == "" && limit != 0:
		return badRequest(errors.New("a lock limit needs a lock: add a lock, or remove the limit"))
	}
	m.Lock = name
	if limit > 1 {
		m.LockLimit = limit
	}
	return nil
}

func badLockLimit(text string) *api.Error {
	return badRequest(fmt.Errorf("the lock limit %q is not valid: use a whole number from 1 to %d", text, api.MaxLockLimit))
}
