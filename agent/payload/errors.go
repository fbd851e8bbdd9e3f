package payload

import "errors"

var (
	// ErrDamaged says that a payload is marked as compressed and is not, or not whole. Trying again does not help.
	ErrDamaged = errors.New("the compressed payload is damaged")
	// ErrTooLarge says that a compressed payload expands to more than is allowed. Nothing is known of what it says.
	ErrTooLarge = errors.New("the compressed payload is too large when decompressed")
)
