package storage

// Sizes estimates the bytes of a tenant's stored messages from its latest writes, because NATS counts only messages by
// subject. One mean would not do: after a million small jobs, it would hide a flood of large ones. So Sizes keeps moving
// means over about 4, 16, 64 and more writes. The zero value has seen none.
type Sizes struct {
	writes int64
	sample int64 // the size of a stored message; 0 if none was read
	means  [9]float32
}

func horizon(i int) int64 { return 4 << (2 * i) }

// Add counts a write of the given size in bytes.
func (s *Sizes) Add(size int64) {
	s.writes++
	for i := range s.means {
		s.means[i] += (float32(size) - s.means[i]) / float32(min(s.writes, horizon(i)))
	}
}

// fewWrites is the number of writes below which their mean says little about the tenant's other messages.
const fewWrites = 16

// NeedsSample reports whether an estimate for count messages needs a call of [Sizes.SetSample] first. Otherwise one large
// write at a new agent would make all of the tenant's messages count as large.
func (s *Sizes) NeedsSample(count int64) bool { return s.writes < min(count, fewWrites) }

// SetSample records the size of one of the tenant's stored messages, or 0 if none could be read.
func (s *Sizes) SetSample(size int64) { s.sample = size }

// Estimate returns the bytes of the tenant's count messages in a store. It uses the store's own mean if it has seen no
// write and no sample, or if all messages are the tenant's.
func (s *Sizes) Estimate(count int64, in Store) int64 {
	if s.sample > 0 && s.NeedsSample(count) && count < in.Used.Count {
		return min(s.writes*int64(s.means[1])+(count-s.writes)*s.sample, in.Used.Bytes)
	}
	if s.writes == 0 || count >= in.Used.Count {
		return int64(float64(in.Used.Bytes) * min(float64(count)/float64(max(in.Used.Count, 1)), 1))
	}
	i := 0
	for i+1 < len(s.means) && horizon(i+1) <= count/4 { // writes from before the stored ones then weigh under 2 %
		i++
	}
	return min(int64(float64(s.means[i])*float64(count)), in.Used.Bytes)
}
