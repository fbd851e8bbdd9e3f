//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package devagent

import "errors"

// Find always returns false, because the agent does not run on this operating system.
func Find() (socket string, ok bool) { return "", false }

// Announce is not supported on this system.
func Announce(string) (withdraw func(), err error) { return nil, errors.ErrUnsupported }
