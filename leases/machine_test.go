package leases

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// machineDriver drives one machine by hand. Times are in milliseconds since its start; its TTL is 10 s.
type machineDriver struct {
	*Machine
	t         *testing.T
	last      map[ActionKind]Action
	actionLog []string // what the machine asked for since the last expect
}

func newMachineDriver(t *testing.T) *machineDriver {
	m := New(Config{ID: "me", Boot: "boot", TTL: 10 * time.Second}, func(int64) int64 { return 0 }, moment(0))
	return &machineDriver{Machine: m, t: t, last: map[ActionKind]Action{}}
}

func moment(ms int64) time.Time { return clockTime(1e15+ms*1e6, 0) }

// do lets an event happen at a moment.
func (b *machineDriver) do(at int64, event func(m *Machine, now time.Time)) *machineDriver {
	event(b.Machine, moment(at))
	for _, a := range b.Actions() {
		b.last[a.Kind] = a
		switch {
		case a.Kind == Read:
			b.actionLog = append(b.actionLog, "read")
		case a.Kind == Write && a.Record.Released:
			b.actionLog = append(b.actionLog, fmt.Sprintf("release for %q", a.Record.Successor))
		case a.Kind == Write && a.Record.Fence != b.Status().Fence:
			b.actionLog = append(b.actionLog, "claim")
		case a.Kind == Write:
			b.actionLog = append(b.actionLog, "renew")
		case a.Kind == Begin:
			b.actionLog = append(b.actionLog, "begin")
		case a.Kind == End:
			b.actionLog = append(b.actionLog, "end "+string(a.Reason))
		case a.Kind == HandOver:
			b.actionLog = append(b.actionLog, "hand over?")
		case a.Kind == Keep:
			b.actionLog = append(b.actionLog, "keep")
		}
	}
	return b
}

// expect compares what was asked for since the last time.
func (b *machineDriver) expect(want string) *machineDriver {
	b.t.Helper()
	if got := strings.Join(b.actionLog, ", "); got != want {
		b.t.Fatalf("the machine did %q, want %q", got, want)
	}
	b.actionLog = nil
	return b
}

// reads answers the last read, stored the last write.
func (b *machineDriver) reads(at int64, s Seen, err error) *machineDriver {
	return b.do(at, func(m *Machine, now time.Time) { m.ReadDone(now, b.last[Read].Request, s, err) })
}

func (b *machineDriver) stored(at int64, revision uint64) *machineDriver {
	w := b.last[Write]
	return b.do(at, func(m *Machine, now time.Time) { m.Stored(now, w.Request, Seen{revision, w.Record}) })
}

func peers(others ...Peer) func(m *Machine, now time.Time) {
	return func(m *Machine, now time.Time) { m.Peers(now, 0, others) }
}

// holding is a machine that has held the lease since 10, at revision 5.
func holding(t *testing.T) *machineDriver {
	t.Helper()
	return newMachineDriver(t).do(0, (*Machine).Want).expect("read").reads(2, Seen{}, nil).expect("claim").stored(10, 5).expect("begin")
}

func TestStandbyClaims(t *testing.T) {
	held := Record{Holder: "other", Boot: "else", TTL: 10 * time.Second}
	with := func(change func(*Record)) Record { r := held; change(&r); return r }
	released := with(func(r *Record) { r.Released = true })
	high := []Peer{{ID: "high", Priority: 1}}
	for _, c := range []struct {
		name   string
		record Record
		peers  []Peer
		at     int64 // when it claims; the record is seen at 1000
	}{
		{"released", released, nil, 1000},
		{"released, a higher one lives", released, high, 1100},
		{"released, only the former holder is higher", released, []Peer{{ID: "other", Priority: 1}}, 1000},
		{"for this one", with(func(r *Record) { r.Released, r.Successor = true, "me" }), high, 1000},
		{"for another", with(func(r *Record) { r.Released, r.Successor = true, "high" }), nil, 1100},
		{"silent", held, nil, 11_000},
		{"silent, a higher one lives", held, high, 11_100},
		{"silent, with another TTL", with(func(r *Record) { r.TTL = 15 * time.Second }), nil, 16_000},
		{"unreadable", decode([]byte("who goes there?")), nil, 11_000},
		{"deleted", Record{}, nil, 11_000},
		{"of an earlier run", with(func(r *Record) { r.Holder = "me" }), nil, 11_000},
		{"of this run", with(func(r *Record) { r.Boot = "boot" }), nil, 1000},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := Seen{9, c.record}
			newMachineDriver(t).do(0, peers(c.peers...)).do(0, (*Machine).Want).claims(s, c.at)
		})
	}
	t.Run("deleted, and one with a longer TTL may have held it last", func(t *testing.T) {
		b := newMachineDriver(t).do(0, (*Machine).Want).reads(998, Seen{7, with(func(r *Record) { r.TTL = 15 * time.Second })}, nil)
		b.do(999, func(m *Machine, now time.Time) {
			m.Stored(now, 0, Seen{8, with(func(r *Record) { r.TTL = 5 * time.Second })})
		})
		b.claims(Seen{9, Record{}}, 16_000)
	})
}

// claims expects a claim at a time, or up to 20 ms later, when reads show s from 1000 on.
func (b *machineDriver) claims(s Seen, want int64) {
	b.t.Helper()
	b.do(1000, func(m *Machine, now time.Time) { m.Stored(now, 0, s) })
	at := int64(1000)
	for ; b.last[Write].Request == 0 && at < 30_000; at += 10 {
		b.do(at, (*Machine).Tick).reads(at, s, nil) // its polls are answered at once
	}
	if at < want || at > want+20 {
		b.t.Errorf("claims at %d, want %d", at, want)
	}
}

func TestHandOver(t *testing.T) {
	b := holding(t).do(100, peers(Peer{ID: "higher", Priority: 7}, Peer{ID: "high", Priority: 5}, Peer{ID: "low", Priority: -1}))
	// One that goes away before it has stayed does not count.
	b.do(1000, peers()).do(1001, peers(Peer{ID: "high", Priority: 5}, Peer{ID: "higher", Priority: 7})).expect("")
	b.do(2010, (*Machine).Tick).expect("renew").stored(2020, 6)
	b.do(4010, (*Machine).Tick).expect("renew").stored(4020, 7)
	b.do(6001, (*Machine).Tick).expect("hand over?")
	b.do(6002, peers()).expect("keep").do(6003, (*Machine).Idle).expect("") // an answer to a question of the past
	b.do(6004, peers(Peer{ID: "higher", Priority: 7})).do(6010, (*Machine).Tick).expect("renew").stored(6020, 8)
	b.do(8010, (*Machine).Tick).expect("renew").stored(8020, 9)
	b.do(10_010, (*Machine).Tick).expect("renew").stored(10_020, 10)
	b.do(11_004, (*Machine).Tick).expect("hand over?").do(11_050, (*Machine).Tick).expect("") // a message is still out
	b.do(11_100, (*Machine).Idle).expect(`end handed over, release for "higher"`)
	b.stored(11_110, 11).expect("read").reads(11_111, Seen{11, b.last[Write].Record}, nil).expect("")
	b.do(11_211, (*Machine).Tick).expect("claim") // the successor does not: not for long
}

// A claim is carried out although nobody was told. It is adopted if the lease is still wanted, and its trust still lasts.
func TestAClaimThatTurnsUpLate(t *testing.T) {
	for _, c := range []struct {
		at   int64
		then func(m *Machine, now time.Time)
		want string
	}{
		{1500, (*Machine).Tick, "read, begin"},
		{1500, (*Machine).Unwant, `read, release for ""`},
		{8000, (*Machine).Tick, "read, claim"},
	} {
		b := newMachineDriver(t).do(0, (*Machine).Want).reads(2, Seen{}, nil).expect("read, claim")
		b.do(c.at, c.then).reads(c.at+1, Seen{5, b.last[Write].Record}, nil).expect(c.want)
	}
}

// Nothing is written on old knowledge, and before it is, the candidate is not done.
func TestOldKnowledgeIsConfirmed(t *testing.T) {
	b := holding(t).do(5000, (*Machine).Unwant).expect("end released, read")
	if b.Quiet() {
		t.Error("its record is in force, and it says that it can be forgotten")
	}
	b.reads(5001, Seen{5, b.last[Write].Record}, nil).expect(`release for ""`)
}

// Somebody else's record is there, whatever allowed it: the holder stops at once.
func TestAHolderIsReplaced(t *testing.T) {
	other := Seen{6, Record{Holder: "other", Boot: "else", TTL: 10 * time.Second}}
	holding(t).do(100, func(m *Machine, now time.Time) { m.Stored(now, 0, other) }).expect("end replaced")
}

// The server has lost the last renewal. The holder finds its tenure in an older record, and goes on from there.
func TestTheServerHasLostTheLastRenewal(t *testing.T) {
	b := holding(t)
	older := Seen{5, b.last[Write].Record}
	b.do(2010, (*Machine).Tick).stored(2020, 6).do(4010, (*Machine).Tick).expect("renew, renew")
	b.do(4011, func(m *Machine, now time.Time) { m.NotStored(now, b.last[Write].Request) }).expect("read")
	if b.reads(4012, older, nil).expect("renew"); b.last[Write].Expected != 5 {
		t.Errorf("it renews at %d", b.last[Write].Expected)
	}
}

// The bucket is deleted. Its next one is claimed at once, because the last holder was this candidate; also if it was made by hand, and counts
// from 1.
func TestTheBucketIsGone(t *testing.T) {
	b := holding(t)
	fence := b.Status().Fence
	b.do(2010, (*Machine).Tick)
	b.do(2011, func(m *Machine, now time.Time) { m.NotStored(now, b.last[Write].Request) }).expect("renew, read")
	b.reads(2012, Seen{}, ErrGone).expect("end vanished, read")
	if !b.Status().Gone {
		t.Error("the status does not say that the bucket is gone")
	}
	b.reads(2020, Seen{}, nil).expect("claim").stored(2021, 1).expect("begin")
	if s := b.Status(); s.Gone || s.Fence <= fence {
		t.Errorf("fence %d after %d; gone: %v", s.Fence, fence, s.Gone)
	}
}
