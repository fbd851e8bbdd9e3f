package bucket

import (
	"errors"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

var (
	// ErrConflict means that a record was not at the expected revision. Nothing was written.
	ErrConflict = wire.ErrConflict
	// ErrUnusable means that the coordination bucket is missing, has no leader, or was not created by Fairlead. Jobs
	// are still delivered.
	ErrUnusable = errors.New("the coordination bucket is not usable")
)
