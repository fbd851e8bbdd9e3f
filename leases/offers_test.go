package leases

import (
	"testing"
	"time"
)

func (b *machineDriver) offers(at int64, underWay bool) *machineDriver {
	b.t.Helper()
	return b.do(at, func(m *Machine, now time.Time) {
		if got := m.Offer(now); got != underWay {
			b.t.Fatalf("at %d, Offer returned %v", at, got)
		}
	})
}

// nobodyTakesIt follows an offer to the peer "low" until the holder has the lease again, 210 ms later.
func (b *machineDriver) nobodyTakesIt(at int64, revision uint64) *machineDriver {
	b.t.Helper()
	b.offers(at, true).do(at, (*Machine).Idle).expect(`hand over?, end offered, release for "low"`)
	b.stored(at+5, revision).expect("read").reads(at+6, Seen{revision, b.last[Write].Record}, nil).expect("")
	b.do(at+204, (*Machine).Tick)
	for b.last[Write].Record.Released {
		b.do(at+205, (*Machine).Tick).reads(at+205, Seen{revision, b.last[Write].Record}, nil)
	}
	if b.last[Write].Record.Sent != time.Duration(at+205)*time.Millisecond {
		b.t.Fatalf("it claims the lease again at %v, after a release at %d ms", b.last[Write].Record.Sent, at+5)
	}
	b.actionLog = nil
	return b.stored(at+210, revision+1).expect("begin")
}

func TestOnlyAHolderWithAPeerOffers(t *testing.T) {
	holding(t).offers(100, false).expect("")
	newMachineDriver(t).do(0, peers(Peer{ID: "low"})).offers(100, false).expect("")
}

func TestAnOfferEndsWithItsLastPeer(t *testing.T) {
	b := holding(t).do(50, peers(Peer{ID: "low", Priority: -1})).offers(100, true).expect("hand over?")
	b.do(101, peers()).expect("keep").do(102, peers(Peer{ID: "low", Priority: -1})).expect("")
}

func TestOffersThatNobodyTakesBecomeRarer(t *testing.T) {
	b := holding(t).do(50, peers(Peer{ID: "lowest", Priority: -2}, Peer{ID: "low", Priority: -1}))
	b.nobodyTakesIt(100, 6).offers(1309, false).nobodyTakesIt(1310, 8)
	b.do(3510, (*Machine).Tick).expect("").offers(3519, false).expect("renew").stored(3519, 10).nobodyTakesIt(3520, 11)
}
