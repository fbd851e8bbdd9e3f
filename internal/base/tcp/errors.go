package tcp

import "errors"

// ErrInUse means that another process is already listening on the address. No listener was opened.
var ErrInUse = errors.New("the address is in use")
