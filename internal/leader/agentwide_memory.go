package leader

const (
	// crowdedShare is the part of Go's limit above which live data leaves too little room for garbage and for a failover.
	crowdedShare = 0.7
	// memoryStep rounds the recommended limit, so that it does not change all the time.
	memoryStep = 64 << 20
)

// MemoryUse is a measurement of the process's memory, in bytes.
type MemoryUse struct {
	Live  int64 // what the last garbage collection has left
	Limit int64 // GOMEMLIMIT, or Go's part of the container's limit if that is less
}

// Needed returns the memory limit that the container should have, or 0 if the current limit leaves enough room.
func (u MemoryUse) Needed() int64 {
	if float64(u.Live) <= crowdedShare*float64(u.Limit) {
		return 0
	}
	return (2*u.Live/memoryStep + 1) * memoryStep
}
