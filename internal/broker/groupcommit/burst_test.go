package groupcommit

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// measuredPublisher returns a publisher whose writer knows its disk, and whose server has counted nothing yet.
func measuredPublisher(sync time.Duration) *publisher {
	return measuredPublisherAt(newServer(1, sync))
}

func measuredPublisherAt(s *server) *publisher {
	p := publisherAt(s)
	p.publish(0, 200, 1024)
	p.groups, p.syncs, p.openings = nil, 0, 0
	return p
}

// request stores n messages 5 µs apart, as a socket does while it parses the lines of a batch. Each announces the next one, and the last
// one does so if stalls is true. It returns how long the last answer took after the last message.
func (p *publisher) request(n, size int, stalls bool) (wait time.Duration) {
	const apart = 5 * time.Microsecond
	lastSent := p.now.Add(time.Duration(n-1) * apart)
	for i := range n {
		terms := p.terms
		terms.More = i < n-1 || stalls
		p.After(time.Duration(i)*apart, func() {
			p.writer.Store(message("a", fmt.Sprint("request-", i), size), terms, func(wire.PubAck, error) { wait = p.now.Sub(lastSent) })
		})
	}
	p.run()
	return wait
}

func TestARequestIsSentWhole(t *testing.T) {
	for _, x := range []struct {
		lines, size, syncs int
		groups             []int
	}{
		{lines: 3, size: 200, syncs: 3},
		{lines: 100, size: 200, syncs: 5, groups: []int{100}},
		{lines: 1000, size: 200, syncs: 5, groups: []int{1000}},
		{lines: 2500, size: 200, syncs: 15, groups: []int{1000, 1000, 500}},
		{lines: 100, size: 10_000, syncs: 10, groups: []int{52, 48}},
	} {
		p := measuredPublisher(slowDisk)
		p.request(x.lines, x.size, false)
		var groups []int
		for _, g := range p.groups {
			groups = append(groups, len(g))
		}
		if p.syncs != x.syncs || !slices.Equal(groups, x.groups) {
			t.Errorf("%d lines of %d bytes took %d syncs in the groups %v, want %d in %v", x.lines, x.size, p.syncs, groups, x.syncs, x.groups)
		}
	}
}

func TestARequestIsSentWholeToAFastDisk(t *testing.T) {
	p := measuredPublisher(fastDisk)
	if p.request(1000, 200, false); len(p.groups) != 1 || p.syncs != 5 {
		t.Errorf("%d syncs in %d groups", p.syncs, len(p.groups))
	}
}

func TestAStalledRequestDelaysItsLinesByOneGroupAtMost(t *testing.T) {
	prompt := measuredPublisher(slowDisk).request(100, 200, false)
	stalled := measuredPublisher(slowDisk).request(100, 200, true)
	if most := groupCost + groupSyncs*slowDisk; stalled <= prompt || stalled > prompt+most {
		t.Errorf("the lines were answered after %v instead of %v, want at most %v later", stalled, prompt, most)
	}
}

func TestNothingWaitsForMoreWithoutSyncs(t *testing.T) {
	if wait := measuredPublisher(0).request(1, 200, true); wait != trip+perItem {
		t.Errorf("the write took %v", wait)
	}
}

// Writes that cannot share a sync must not pile up in the writer, where other publishers would wait behind them.
func TestGroupingFollowsWhatTheWritesDo(t *testing.T) {
	p := publisherAt(newServer(1, slowDisk))
	p.oneSubject = true
	for i, x := range []struct {
		subjects int
		want     bool
	}{{2, false}, {1, true}, {2, false}} {
		p.made = func(i int) *nats.Msg { return message(fmt.Sprint(i%x.subjects), fmt.Sprint(i), 200) }
		if p.publish(300*i, 300*(i+1), 1024); p.writer.Grouping() != x.want {
			t.Errorf("after writes to %d subjects in turn, Grouping is %v", x.subjects, !x.want)
		}
	}
}

func TestAFewCallersNeverPayMoreThanASyncEach(t *testing.T) {
	for callers := 1; callers <= 24; callers++ {
		for _, directories := range []bool{false, true} {
			s := newServer(1, 10*time.Millisecond)
			s.syncsDirectories = directories
			p := measuredPublisherAt(s)
			if p.publish(200, 1200, callers); p.syncs+stagingWrites*len(p.groups) > 1000 {
				t.Errorf("%d callers, synced directories %v: 1000 writes took %d fsyncs in %d groups", callers, directories, p.syncs, len(p.groups))
			}
		}
	}
}

func TestGroupsOfLargeJobsGrowOnlyOnAFastLink(t *testing.T) {
	const size = 16_000
	for perByte, wantBytes := range map[time.Duration]int{10 * time.Nanosecond: 4 << 20, time.Microsecond: 512 << 10} {
		p := measuredPublisher(slowDisk)
		p.perByte = perByte
		p.request(1000, size, false)
		largest := 0
		for _, g := range p.groups[1:] {
			largest = max(largest, len(g)*size)
		}
		if largest > wantBytes || largest < wantBytes*9/10 {
			t.Errorf("with %v for each byte, the largest group has %d bytes, want nearly %d", perByte, largest, wantBytes)
		}
	}
}
