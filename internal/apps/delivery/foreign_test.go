package delivery

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// newJoinedBook returns the book of one run of an agent, and messages that it has taken.
func newJoinedBook(boot string) (*Book, *fakeBroker, []*broker.Message) {
	f := &fakeBroker{}
	b := New(f)
	b.Join(boot)
	msgs := messages("orders.eu", 41, 3)
	for _, m := range msgs {
		m.Boot, m.Take = boot, 7
	}
	return b, f, msgs
}

// A token is good at every agent: what it says is passed on with the delivery that it names.
func TestATokenIsGoodAtEveryAgent(t *testing.T) {
	a, _, msgs := newJoinedBook("aa")
	b, f, _ := newJoinedBook("bb")
	defer a.Close()
	defer b.Close()
	ds := deliver(t, a, &fakeOwner{}, msgs, time.Minute, nil)
	list := []api.Settlement{
		{Token: ds[0].Token, Result: api.Ack}, {Token: ds[1].Token, Result: api.Nack, Reason: "busy"}, {Token: ds[2].Token, Result: api.Nack, Delay: "5s"},
	}
	for i, r := range settleAll(b, list) {
		if r.Status != api.StatusOK || r.Token != ds[i].Token {
			t.Errorf("%d: %+v", i, r)
		}
	}
	want := []string{"aa.7.15.orders.eu ack", "aa.7.16.orders.eu nack -1ns busy", "aa.7.17.orders.eu nack 5s"}
	if got := f.asked(); !slices.Equal(got, want) {
		t.Errorf("settled %q, want %q", got, want)
	}
}

// Only what never was a token is unknown, and nobody is asked about it. What this book made and has forgotten the leader knows.
func TestOnlyWhatNeverWasATokenIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, f, msgs := newJoinedBook("bb")
		defer b.Close()
		ds := deliver(t, b, &fakeOwner{}, msgs, time.Minute, nil)
		good := ds[0].Token
		for _, bad := range []string{
			"x", "-", "bb-", "bb-1", "aa-1.7.15", "aa-1.7.15.", "aa-1..15.q", "aa-.7.15.q", "-1.7.15.q", "aa-1.7.-1.q", "aa-1.07.15.q", "aa-1.7.1G.q", "aa.7.15.q",
		} {
			wantStatus(t, bad, settle(b, bad, "ack"), api.StatusUnknown)
		}
		if got := f.asked(); len(got) > 0 {
			t.Errorf("asked about %q", got)
		}
		wantStatus(t, "its own", settle(b, good, "ack"), api.StatusOK)
		wantStatus(t, "again", settle(b, good, "ack"), api.StatusAlreadySettled)
		time.Sleep(Remember + 2*sweepInterval)
		wantStatus(t, "forgotten", settle(b, good, "ack"), api.StatusOK)
		if got := f.asked(); len(got) != 4 || got[0] != got[3] { // between them, the leases of the others were over
			t.Errorf("asked about %q, want the first time and the forgotten one", got)
		}
	})
}

// An agent whose delivery another one looks after forgets it: the app goes on, and is told nothing. What it says here later, the leader
// hears. That is so too when the lease ended here before the agent heard of it.
func TestADeliveryIsLeftToOthers(t *testing.T) {
	for name, lease := range map[string]time.Duration{"told in time": time.Hour, "its lease had ended": time.Second} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, f, msgs := newJoinedBook("aa")
				defer b.Close()
				f.fail = func(*broker.Message) api.Status { return api.StatusExpired }
				s, owner := b.OpenSession(""), &fakeOwner{}
				ds := deliver(t, b, owner, msgs[:1], lease, s)
				time.Sleep(2 * time.Second)
				b.Lose("orders.eu", []queue.Holding{{Seq: ds[0].Message.Seq, Elsewhere: true}})
				synctest.Wait()
				if events := b.Events(s); lease > time.Minute && len(events) > 0 || b.Stats().Live != 0 {
					t.Errorf("told %+v; %+v", events, b.Stats())
				}
				for _, r := range f.gaveBack() {
					if r.how.Result != queue.Lost && r.how.Result != queue.Unused {
						t.Error("the leader believes that the app gave it back")
					}
				}
				wantStatus(t, "the app's ack", settle(b, ds[0].Token, "ack"), api.StatusOK)
			})
		})
	}
}

// A cancelled message stays its app's until that stops, because it takes the slot so long. The app is told once.
func TestACancelledMessageIsItsAppsUntilThatStops(t *testing.T) {
	b, _, msgs := newJoinedBook("aa")
	defer b.Close()
	s, owner := b.OpenSession(""), &fakeOwner{}
	d := deliver(t, b, owner, msgs[:1], time.Hour, s)[0]
	for range 2 {
		b.Lose("orders.eu", []queue.Holding{{Seq: d.Message.Seq, Cancelled: true}})
	}
	if e := b.Events(s); len(e) != 1 || e[0] != (api.Event{Event: "revoked", Token: d.Token, Reason: "cancelled"}) || owner.slots() != 0 {
		t.Errorf("told %+v, %d slots are free", e, owner.slots())
	}
	wantStatus(t, "extend", settle(b, d.Token, "extend"), api.StatusCancelled)
	settle(b, d.Token, "ack")
	if owner.slots() != 1 {
		t.Errorf("%d slots are free after it has stopped, want 1", owner.slots())
	}
}

// A delivery has ended here, and the leader knows more of it: that its message was cancelled, or that the app has acked it at another agent,
// and has not heard the answer. When the app settles here, it hears that, not that the message comes again.
func TestWhatTheLeaderKnowsOfAnEndedDelivery(t *testing.T) {
	for _, st := range []api.Status{api.StatusCancelled, api.StatusAlreadySettled} {
		synctest.Test(t, func(t *testing.T) {
			b, f, msgs := newJoinedBook("aa")
			defer b.Close()
			f.fail = func(*broker.Message) api.Status { return st }
			f.outcome = f.fail
			s := b.OpenSession("")
			ds := append(deliver(t, b, &fakeOwner{}, msgs[:1], time.Hour, s), deliver(t, b, &fakeOwner{}, msgs[1:2], time.Second, nil)...)
			if st == api.StatusCancelled {
				b.Lose("orders.eu", []queue.Holding{{Seq: ds[0].Message.Seq, Cancelled: true}, {Seq: ds[1].Message.Seq, Cancelled: true}})
			}
			b.End(s)
			time.Sleep(time.Second)
			synctest.Wait()
			wantStatus(t, "its session has ended", settle(b, ds[0].Token, "ack"), st)
			wantStatus(t, "its lease has ended", settle(b, ds[1].Token, "ack"), st)
		})
	}
}

// An app that came back after its agent's crash extends all that it has, and is done with some of it in the same moment.
func TestWhatIsSettledWhileItIsAdoptedIsNobodys(t *testing.T) {
	a, _, msgs := newJoinedBook("aa")
	b, f, _ := newJoinedBook("bb")
	defer a.Close()
	defer b.Close()
	f.manual = true
	token := deliver(t, a, &fakeOwner{}, msgs[:1], time.Minute, nil)[0].Token
	list, _ := Read([]api.Settlement{{Token: token, Result: api.Ack}})
	_, results := b.Begin(list)
	wantStatus(t, "extend", settle(b, token, "extend"), api.StatusOK)
	f.finish()
	wantStatus(t, "ack", results(t.Context(), time.Minute)[0].Status, api.StatusOK)
	if b.InFlight() != 0 || b.Stats().Live != 0 {
		t.Errorf("%d in flight, %d live", b.InFlight(), b.Stats().Live)
	}
}

// An app extends at another agent than the one that delivered: that agent looks after the delivery from then on. Its lease ends there,
// and the app settles it there as if it were its own.
func TestAnExtendAdopts(t *testing.T) {
	for name, end := range map[string]func(t *testing.T, b *Book, token string) (returned, finished int){
		"the lease ends": func(t *testing.T, b *Book, token string) (int, int) {
			time.Sleep(20*time.Second - 1)
			wantStatus(t, "extended in time", settle(b, token, "extend", "10s"), api.StatusOK)
			time.Sleep(10 * time.Second)
			synctest.Wait()
			return 1, 0
		},
		"it is settled": func(t *testing.T, b *Book, token string) (int, int) {
			wantStatus(t, "ack", settle(b, token, "ack"), api.StatusOK)
			return 0, 1
		},
		"the job went to another worker": func(_ *testing.T, b *Book, _ string) (int, int) {
			b.Lose("orders.eu", []queue.Holding{{Seq: 41}})
			synctest.Wait()
			return 1, 0
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, _, msgs := newJoinedBook("aa")
				b, f, _ := newJoinedBook("bb")
				defer a.Close()
				defer b.Close()
				token := deliver(t, a, &fakeOwner{}, msgs, time.Minute, a.OpenSession(""))[0].Token
				wantStatus(t, "extend", settle(b, token, "extend", "20s"), api.StatusOK)
				if got, asked := b.Stats(), f.asked(); !slices.Equal(asked, []string{"aa.7.15.orders.eu adopt"}) || got.Live != 1 || got.InFlight != 1 {
					t.Fatalf("asked %q; %+v", asked, got)
				}
				returned, finished := end(t, b, token)
				ret := f.gaveBack()
				if len(ret) != returned || len(f.finishing) != finished || len(f.asked()) != 1 {
					t.Errorf("%d given back, %d finished", len(ret), len(f.finishing))
				}
				if name == "the lease ends" && (!ret[0].how.Crashed || ret[0].how.Witness != 0) {
					t.Errorf("a worker whose session is unknown may have died of any job, but it is given back as %+v", ret[0].how)
				}
				for _, m := range append(f.finishing, func() (list []*broker.Message) {
					for _, r := range ret {
						list = append(list, r.m)
					}
					return list
				}()...) {
					if as := string(m.AppendReference([]byte(m.Boot))); as != "aa.7.15.orders.eu" {
						t.Errorf("settled as %s", as)
					}
				}
				if got := b.Stats(); got.InFlight != 0 || got.Live != 0 || len(b.byToken) != 0 {
					t.Errorf("afterwards: %+v, %d in the book", got, len(b.byToken))
				}
			})
		})
	}
}

// What went to somebody else meanwhile cannot be adopted.
func TestAnExtendThatComesTooLate(t *testing.T) {
	b, f, _ := newJoinedBook("bb")
	f.adoption = api.StatusExpired
	defer b.Close()
	wantStatus(t, "extend", settle(b, "aa-1.7.15.orders.eu", "extend"), api.StatusExpired)
	if got := b.Stats(); got.Live != 0 || got.InFlight != 0 {
		t.Errorf("%+v", got)
	}
}

// A rejected message that cannot be moved to the dead letters yet is not its app's any more. Whoever asks again is answered by the leader.
func TestARejectThatHasToWait(t *testing.T) {
	b, f, msgs := newJoinedBook("bb")
	defer b.Close()
	f.fail = func(*broker.Message) api.Status { return api.StatusUnavailable }
	o := &fakeOwner{}
	d := deliver(t, b, o, msgs[:1], time.Minute, nil)
	wantStatus(t, "reject", settle(b, d[0].Token, "reject"), api.StatusUnavailable)
	if got := b.Stats(); o.slots() != 1 || got.InFlight != 0 || got.Unavailable != 1 {
		t.Errorf("%d slots, %+v", o.slots(), got)
	}
	f.fail = nil
	wantStatus(t, "again", settle(b, d[0].Token, "reject"), api.StatusOK)
	one := "bb.7.15.orders.eu reject -1ns"
	if got := f.asked(); !slices.Equal(got, []string{one, one}) {
		t.Errorf("asked about %q, want %q twice", got, one)
	}
}

// An app extends at another agent, and then settles at the first one, whose own lease has just ended. Only the leader knows whether the
// delivery is still good. If it were answered "expired", the other agent would keep its slot for a whole lease.
func TestASettlementWaitsUntilTheLeaderConfirmsAnExpiry(t *testing.T) {
	for leaderSays, want := range map[api.Status]api.Status{api.StatusExpired: api.StatusOK, api.StatusOK: api.StatusExpired} {
		synctest.Test(t, func(t *testing.T) {
			b, f, msgs := newJoinedBook("aa")
			defer b.Close()
			f.manual = true
			token := deliver(t, b, &fakeOwner{}, msgs[:1], time.Second, nil)[0].Token
			time.Sleep(time.Second)
			synctest.Wait()
			list, _ := Read([]api.Settlement{{Token: token, Result: api.Ack}})
			_, results := b.Begin(list)
			f.giveBack(leaderSays)
			if asked := f.finish(); asked != (want == api.StatusOK) {
				t.Errorf("the ack went to the leader: %t", asked)
			}
			wantStatus(t, "ack", results(t.Context(), time.Minute)[0].Status, want)
		})
	}
}

// A process can run several workers, and its token does not say which of them has a job.
func TestAnAdoptedJobBelongsToAllSessionsOfItsProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _, msgs := newJoinedBook("aa")
		b, f, _ := newJoinedBook("bb")
		defer a.Close()
		defer b.Close()
		ds := deliver(t, a, &fakeOwner{}, msgs[:2], time.Hour, a.OpenSession("worker"))
		wantStatus(t, "an extension before any session", settle(b, ds[0].Token, "extend"), api.StatusOK)
		own, other := []*Session{b.OpenSession("worker"), b.OpenSession("worker")}, b.OpenSession("other")
		for _, d := range ds {
			wantStatus(t, "the extension", settle(b, d.Token, "extend"), api.StatusOK)
		}
		b.Lose("orders.eu", []queue.Holding{{Seq: ds[0].Message.Seq, Cancelled: true}})
		if got := []int{len(b.Events(own[0])), len(b.Events(own[1])), len(b.Events(other))}; !slices.Equal(got, []int{1, 1, 0}) {
			t.Errorf("the sessions have got %v events", got)
		}
		for i, want := range []int{0, 2} {
			b.End(own[i])
			time.Sleep(2 * time.Minute) // less than the jobs' own lease
			if got := len(f.gaveBack()); got != want {
				t.Errorf("%d jobs are returned after the end of session %d, want %d", got, i, want)
			}
		}
	})
}

func TestATokenCarriesTheTermsOfItsDelivery(t *testing.T) {
	long := api.QueuesPrefix + strings.Repeat("q,", maxCapsuleInToken) + "orders"
	for capsule, want := range map[string]string{"orders": "orders", "a_b-c": "a_b-c", "queues:a,orders": "queues:a,orders", long: "queues:orders"} {
		from := origin{lease: 5 * time.Minute, process: markOf("worker"), capsule: capsule}
		token := string(from.append([]byte("aa-1"), "orders")) + ".7.15.orders"
		from.capsule = want
		if _, ok := referredBy(token); !ok || originOf(token, "orders") != from || strings.ContainsAny(token, ":,/") {
			t.Errorf("%s has %+v, want %+v", token, originOf(token, "orders"), from)
		}
	}
	for _, token := range []string{"aa-1.7.15.orders", "aa-1_-5_0_!.7.15.orders", "aa-1_zzzzzzzzzzzzzzzz_0_.7.15.orders"} {
		if got := originOf(token, "orders"); got != (origin{process: unnamedProcess, capsule: "orders"}) {
			t.Errorf("%s has %+v, want no terms", token, got)
		}
	}
}

// leaderlessBroker answers an adoption only when the test does.
type leaderlessBroker struct {
	fakeBroker
	adoptions []func(api.Status)
}

func (f *leaderlessBroker) Adopt(_ *broker.Message, _ string, _ bool, done func(api.Status, Owner, time.Duration)) {
	f.adoptions = append(f.adoptions, func(st api.Status) { done(st, &fakeOwner{}, 0) })
}

func TestRepeatsDoNotPileUpWhileThereIsNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _, msgs := newJoinedBook("aa")
		f := &leaderlessBroker{fakeBroker: fakeBroker{manual: true}}
		b := New(f)
		defer a.Close()
		defer b.Close()
		ds := deliver(t, a, &fakeOwner{}, msgs, time.Minute, nil)
		list := []Settlement{{token: ds[0].Token, result: api.Extend}, {token: ds[1].Token, result: api.Ack}, {token: ds[2].Token, result: api.Nack}}
		for range 100 {
			_, results := b.Begin(list)
			results(t.Context(), time.Second)
		}
		_, results := b.Begin(list)
		waiters := len(b.adoptions[ds[0].Token].waiters) + len(b.forwarded[forwarding{ds[1].Token, api.Ack}])
		if len(f.adoptions) != 1 || len(f.finishes) != 1 || len(f.pending) != 1 || waiters != 2 {
			t.Fatalf("%d adoptions, %d acks and %d nacks were sent, and %d repeats wait", len(f.adoptions), len(f.finishes), len(f.pending), waiters)
		}
		f.adoptions[0](api.StatusOK)
		f.finish()
		f.giveBack(api.StatusOK)
		got := results(t.Context(), time.Second)
		for i, want := range []api.Status{api.StatusOK, api.StatusAlreadySettled, api.StatusOK} {
			wantStatus(t, string(list[i].result), got[i].Status, want)
		}
	})
}
