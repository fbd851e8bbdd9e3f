package topics

import "testing"

func broadcastOfSize(bytes int, mark byte) *Broadcast {
	b := &Broadcast{Data: make([]byte, bytes-overhead)}
	b.Data[0] = mark
	return b
}

func TestAFullBufferDropsItsOldest(t *testing.T) {
	total := 0
	b := buffer{total: &total}
	for i := range byte(7) {
		b.push(broadcastOfSize(bufferBytes/4, i))
	}
	for want := byte(3); want < 7; want++ {
		if got := b.pop().Data[0]; got != want {
			t.Errorf("got %d, want %d", got, want)
		}
	}
	if b.dropped != 3 || b.pop() != nil || total != 0 {
		t.Errorf("%d dropped, and %d bytes left", b.dropped, total)
	}
}

func TestStalledSubscribersLeaveOthersTheirReserve(t *testing.T) {
	total := 0
	stalled := make([]buffer, 2*totalBytes/bufferBytes)
	large := broadcastOfSize(1<<20, 0)
	for i := range stalled {
		stalled[i].total = &total
		for range 5 {
			stalled[i].push(large)
		}
	}
	if most := totalBytes + len(stalled)/2*large.size(); total > most || total < totalBytes {
		t.Errorf("%d bytes are buffered, want %d to %d", total, totalBytes, most)
	}
	healthy := buffer{total: &total}
	for range 64 {
		healthy.push(broadcastOfSize(reserveBytes/64, 0))
	}
	if healthy.dropped > 0 {
		t.Errorf("a short burst lost %d", healthy.dropped)
	}
	healthy.clear()
	for i := range stalled {
		stalled[i].clear()
	}
	if total != 0 {
		t.Errorf("%d bytes are left", total)
	}
}
