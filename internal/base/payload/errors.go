package payload

import "errors"

var (
	// ErrDamaged means that a payload is marked as compressed, but is not valid gzip or is truncated. Retrying does not
	// help.
	ErrDamaged = errors.New("the compressed payload is damaged")
	// ErrTooLarge means that a compressed payload expands to more than the limit. The payload may or may not be valid
	// otherwise.
	ErrTooLarge = errors.New("the compressed payload is too large when decompressed")
)
