package groupcommit

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestCallersThatReturnShareOneGroup(t *testing.T) {
	p := measuredPublisher(slowDisk)
	p.checkOutcomes(t, p.publish(200, 200+20*64, 64))
	for i, g := range p.groups[1 : len(p.groups)-1] {
		if len(g) != 64 {
			t.Fatalf("group %d has %d of the 64 callers", i+1, len(g))
		}
	}
}

func TestOnlyOneLoneWritePaysForAGroup(t *testing.T) {
	for pause, wantGroups := range map[time.Duration]int{0: 1, (groupSyncs + 1) * slowDisk: 0} {
		p := measuredPublisher(slowDisk)
		p.publish(200, 264, 64)
		p.groups, p.now = nil, p.now.Add(pause)
		p.checkOutcomes(t, p.publish(264, 274, 1))
		expect.Equal(t, fmt.Sprint("the groups after a pause of ", pause), len(p.groups), wantGroups)
		expect.Equal(t, "the stored writes", len(p.stored), 274)
	}
}

func TestLargeRequestsTakeOneRoundTrip(t *testing.T) {
	p := measuredPublisher(slowDisk)
	p.request(2500, 200, false)
	expect.Equal(t, "the opened groups", p.openings, 0)
}

func TestGroupsAreSentWholeOverASlowLink(t *testing.T) {
	for distance, want := range map[time.Duration]bool{5 * time.Millisecond: true, 20 * time.Millisecond: false} {
		s := newServer(1, 2*time.Millisecond)
		s.distance = distance
		p := measuredPublisherAt(s)
		p.checkOutcomes(t, p.publish(200, 1000, 64))
		expect.Equal(t, fmt.Sprint("whether groups are opened at a distance of ", distance), p.openings > 0, want)
	}
}

func TestALargeFleetStaysWithinTheLimitOnOpenGroups(t *testing.T) {
	s := newServer(1, 2*time.Millisecond)
	fleet := make([]*publisher, maxOpenGroups+10)
	for n := range fleet {
		fleet[n] = publisherAt(s)
		fleet[n].made = func(i int) *nats.Msg { return message("a", fmt.Sprint(n, "-", i), 1) }
		fleet[n].publish(0, 20, 16)
	}
	for _, p := range fleet {
		p.start(20, 120, 16)
	}
	s.run()
	expect.Equal(t, "the stored writes", len(s.stored), len(fleet)*120)
	expect.Equal(t, "the refused groups", s.overLimit, 0)
}

func TestNoWriteFailsWithItsOpenGroup(t *testing.T) {
	for name, fault := range map[string]func(*server){
		"a restart forgets the group": func(s *server) { clear(s.open) },
		"the server stalls":           func(s *server) { s.work(3 * time.Second) },
		"too many groups are open": func(s *server) {
			for i := range maxOpenGroups {
				s.open[fmt.Sprint(i)] = nil
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			for syncs := range time.Duration(groupSyncs + 1) { // each moment of a group's life
				p := measuredPublisher(slowDisk)
				p.After((20+syncs)*slowDisk, func() { fault(p.server) })
				outcomes := p.publish(200, 700, 64)
				p.checkOutcomes(t, outcomes)
				expect.Equal(t, "the failed writes", failed(outcomes), 0)
			}
		})
	}
}

func TestASmallRequestAvoidsAGroupThatCostsMoreSyncs(t *testing.T) {
	for directories, wantGroups := range map[bool]int{false: 1, true: 0} {
		s := newServer(1, slowDisk)
		s.syncsDirectories = directories
		measuredPublisherAt(s).request(11, 200, false)
		expect.Equal(t, fmt.Sprint("the groups with synced directories ", directories), len(s.groups), wantGroups)
	}
}

// With such syncs, half of the callers can have single writes in flight, and the others are too few for a group.
func TestManyCallersShareSyncsOnAFastDisk(t *testing.T) {
	const warmUp, writes, callers = 200, 6400, 64
	for sync := 80 * time.Microsecond; sync <= 160*time.Microsecond; sync += 20 * time.Microsecond {
		s := newServer(1, sync)
		s.syncsDirectories = true
		p := publisherAt(s)
		p.publish(0, warmUp, 8)
		s.syncs = 0
		sent := 0
		var publish func()
		publish = func() {
			if sent++; sent <= writes {
				p.writer.Store(message("a", fmt.Sprint("job", warmUp+sent), 1), WriteOptions{}, func(wire.PubAck, error) { s.After(trip, publish) })
			}
		}
		for range callers {
			publish()
		}
		if s.run(); s.syncs > writes/2 {
			t.Errorf("with syncs of %v, %d writes took %d syncs", sync, writes, s.syncs)
		}
	}
}
