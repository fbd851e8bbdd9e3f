package storage

// Sizes estimates the bytes of a tenant's stored messages from its latest writes, because NATS counts only messages by
// subject. One mean would not do: after a million small jobs, it would hide a flood of large ones. So Sizes keeps moving
// means over about 4, 16, 64 and more writes. The zero value has seen none.
type Sizes struct {
	writes int64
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

// Estimate returns the bytes of the tenant's count messages in a store. It uses the store's own mean if it has seen no
// write, or if all messages are the tenant's.
func (s *Sizes) Estimate(count int64, in Store) int64 {
	if s.writes == 0 || count >= in.Used.Count {
		return int64(float64(in.Used.Bytes) * min(float64(count)/float64(max(in.Used.Count, 1)), 1))
	}
	i := 0
	for i+1 < len(s.means) && horizon(i+1) <= count/4 { // writes from before the stored ones then weigh under 2 %
		i++
	}
	return min(int64(float64(s.means[i])*float64(count)), in.Used.Bytes)
}
