package delivery

import (
	"math"
	"time"
)

// instant is a point on the registry's monotonic clock: the time since the Book was created. A jump of the wall clock
// therefore moves no deadline.
type instant = time.Duration

// never is later than every deadline.
const never instant = math.MaxInt64

// now returns the current time on the registry's monotonic clock.
func (b *Book) now() instant { return time.Since(b.start) }
