package queue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/backlog"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

var start = time.Unix(1_797_500_000, 0).UTC()

type tb interface {
	Helper()
	Fatal(args ...any)
	Fatalf(format string, args ...any)
}

// stream is a stream with a queue that reads from it, for tests.
type stream struct {
	t        tb
	q        *Queue
	now      time.Time
	messages []*Message // ascending
	last     uint64
	reads    int // requests
	read     int // messages
	take     uint64
	largest  int         // bytes that a read brings, about; 0 is any number
	most     int         // bytes that were in memory
	kept     Effects     // see effects
	behind   func() bool // whether the replica that is asked next does not know what is new
}

func newStream(t tb, def config.Queue) *stream {
	t.Helper()
	s := &stream{t: t, now: start}
	def.Levels = max(def.Levels, 1)
	if def.AckWait == 0 {
		def.AckWait = 30 * time.Second
	}
	state := journal.NewState()
	state.Finished.Raise(1)
	s.q = New(def, state, s.now, nil)
	s.list()
	return s
}

// effects returns the effects that the test has not taken yet.
func (s *stream) effects() *Effects {
	e, k := s.q.Effects(), &s.kept
	k.Ops, k.Revocations = append(k.Ops, e.Ops...), append(k.Revocations, e.Revocations...)
	k.GivenUp, k.Removals = append(k.GivenUp, e.GivenUp...), append(k.Removals, e.Removals...)
	k.Resume = k.Resume || e.Resume
	return k
}

// takeAndReset returns a value, and clears it.
func takeAndReset[T any](v *T) T {
	was := *v
	*v = *new(T)
	return was
}

// fair is a definition with so many levels in which tenants share.
func fair(levels int) config.Queue {
	return config.Queue{Name: "q", Levels: levels, DefaultPriority: (levels - 1) / 2, FairShare: config.FairShare{Enabled: true}}
}

// store stores a message without telling the queue.
func (s *stream) store(line string) *Message {
	s.last++
	m := &Message{Seq: s.last, Stored: s.now, Line: line, Size: 1}
	s.messages = append(s.messages, m)
	return m
}

// publish stores messages that the queue hears of.
func (s *stream) publish(lines ...string) {
	for _, line := range lines {
		s.store(line)
		s.q.Stored(line, journal.Mark{Seq: s.last, At: s.now}, "")
	}
}

// restart has another leader begin with what the journal says.
func (s *stream) restart() {
	state, err := journal.DecodeState(s.q.State().Encode())
	if err != nil {
		s.t.Fatal(err)
	}
	state.Sharing = s.q.state.Sharing // records carry it, and snapshots do not
	threshold := s.q.pooled.threshold
	s.q, s.kept = New(s.q.def, state, s.now, nil), Effects{}
	s.q.pooled.threshold = threshold
	s.list()
}

// list tells the queue what is there, as a new leader does.
func (s *stream) list() { s.q.Begin(s.now, s.listing()) }

func (s *stream) listing() *Listing {
	counts := map[string]int{}
	for _, m := range s.messages {
		counts[m.Line]++
	}
	return NewListing(1, s.last, counts)
}

// fill answers all reads, until there are none.
func (s *stream) fill() {
	for try := 0; ; try++ {
		reads := s.q.Reads()
		if len(reads) == 0 && !takeAndReset(&s.effects().Resume) {
			return
		}
		if try > 100_000 {
			s.t.Fatal("the queue reads for ever")
		}
		for _, r := range reads {
			s.answer(r)
		}
	}
}

func (s *stream) answer(r Read) {
	s.reads++
	var got []*Message
	i, _ := slices.BinarySearchFunc(s.messages, r.From, func(m *Message, seq uint64) int { return int(int64(m.Seq) - int64(seq)) })
	size, cut := 0, false
	for ; i < len(s.messages) && len(got) < r.Max && !cut; i++ {
		m := s.messages[i]
		if r.Filter == "" && m.Seq != r.From {
			break
		}
		if journal.Covers(r.Filter, m.Line) {
			copied := *m
			got = append(got, &copied)
			size += m.Size
			cut = s.largest > 0 && size >= s.largest || r.Bytes > 0 && size >= r.Bytes
		}
	}
	s.read += len(got)
	if s.behind != nil && s.behind() {
		s.q.Got(r, got[:len(got)/2], false)
		return
	}
	s.q.Got(r, got, len(got) < r.Max && !cut)
	s.most = max(s.most, s.q.backlog.Bytes())
}

// next takes up to n messages, reading what is missing.
func (s *stream) next(n int) (got []Taken) {
	for range 1000 {
		s.fill()
		s.take++
		got = append(got, s.q.Take(s.now, journal.Delivery{Boot: "b", Take: s.take}, s.q.state.Fence, n-len(got))...)
		if len(got) == n {
			return got
		}
		if before := s.reads; !s.q.HasWork(s.now) {
			if s.fill(); s.reads == before {
				return got
			}
		}
	}
	s.t.Fatal("there is work, and none is handed out")
	return nil
}

func (s *stream) settle(m Taken, result Result, delay time.Duration) Status {
	s.t.Helper()
	r := s.q.state.Out[m.Seq]
	return s.q.Settle(s.now, &Settlement{Seq: m.Seq, Delivery: r.Token(), Result: result, Delay: delay, Fence: s.q.state.Fence})
}

func (s *stream) ack(list []Taken) {
	s.t.Helper()
	for _, m := range list {
		if got := s.settle(m, Ack, 0); got != OK {
			s.t.Fatalf("ack of %d: %s", m.Seq, got)
		}
	}
}

// order takes n messages in takes of a size, acks them, and says what came, by line.
func (s *stream) order(n, size int) string {
	s.t.Helper()
	var list []string
	for len(list) < n {
		got := s.next(min(size, n-len(list)))
		if len(got) == 0 {
			break
		}
		for _, m := range got {
			list = append(list, m.Line)
		}
		s.ack(got)
	}
	return strings.Join(list, " ")
}

func repeat(n int, line string) []string { return slices.Repeat([]string{line}, n) }

func TestLevels(t *testing.T) {
	s := newStream(t, config.Queue{Levels: 3, DefaultPriority: 1})
	s.publish("p2._", "p0._", "p1._", "p2.x", "p0.x")
	if got := s.order(9, 1); got != "p0._ p0.x p1._ p2._ p2.x" {
		t.Errorf("got %s", got)
	}
}

func TestGuard(t *testing.T) {
	for _, size := range []int{1, 3, 64} {
		def := fair(3)
		def.StarvationGuard = 10
		s := newStream(t, def)
		s.publish(repeat(20, "p0.a")...)
		s.publish("p1.a", "p1.a", "p2.a")
		h := strings.Join(repeat(10, "p0.a"), " ")
		if got, want := s.order(23, size), h+" p1.a "+h+" p1.a p2.a"; got != want {
			t.Errorf("takes of %d: got %s, want %s", size, got, want)
		}
	}
}

// Messages of tenants that are level come out as they went in.
func TestArrivalBreaksTies(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.c", "p0.a", "p0.b", "p0.a", "p0.c", "p0.b")
	if got := s.order(6, 1); got != "p0.c p0.a p0.b p0.a p0.c p0.b" {
		t.Errorf("got %s", got)
	}
}

func TestWeights(t *testing.T) {
	for _, size := range []int{1, 2, 8, 64} {
		def := fair(1)
		def.FairShare.Weights = map[string]config.Weight{"heavy": 3000}
		s := newStream(t, def)
		s.publish(repeat(600, "p0.light")...)
		s.publish(repeat(600, "p0.heavy")...)
		got := strings.Fields(s.order(640, size))
		for i := 0; i+4 <= len(got); i += 4 {
			heavy := 0
			for _, line := range got[i : i+4] {
				if line == "p0.heavy" {
					heavy++
				}
			}
			if heavy != 3 {
				t.Fatalf("takes of %d: %d heavy ones in the window at %d", size, heavy, i)
			}
		}
	}
}

// Where all tenants have a backlog, each message is read once.
func TestABacklogIsReadOnce(t *testing.T) {
	s := newStream(t, fair(3))
	const all = 30_000
	for i := range all {
		s.store(fmt.Sprintf("p%d.t%d", i%3, i/3%10))
	}
	s.list()
	for taken, turn := 0, 0; taken < all; turn = testloop.Next(turn) {
		got := s.next(64)
		s.ack(got)
		taken += len(got)
	}
	if s.read > all*11/10 {
		t.Errorf("%d messages were read for %d", s.read, all)
	}
}

// A tenant's backlog of 100,000 does not hold up another's 10; and it is neither read through for it, nor ever again for each one.
func TestWhale(t *testing.T) {
	longtest.Only(t)
	for _, listed := range []bool{true, false} {
		s := newStream(t, fair(1))
		for range 100_000 {
			s.store("p0.whale")
		}
		for range 10 {
			s.store("p0.small")
		}
		if listed {
			s.list()
		} else {
			for _, m := range s.messages {
				s.q.Stored(m.Line, journal.Mark{Seq: m.Seq, At: s.now}, "")
			}
		}
		small := strings.Count(s.order(20, 4), "small")
		if small != 10 {
			t.Errorf("%d of the small tenant's 10 are among the next 20", small)
		}
		if s.read > 3*backlog.Window {
			t.Errorf("%d messages were read for 20", s.read)
		}
		if n := len(strings.Fields(s.order(99_990, 64))); n != 99_990 {
			t.Errorf("%d of the whale came", n)
		}
		if s.read > 130_000 {
			t.Errorf("%d messages were read for 100,000", s.read)
		}
	}
}

// behindALargeTenant stores many messages of one tenant, and behind them those of a thousand others in turn.
func behindALargeTenant(t *testing.T, whale, others int) *stream {
	s := newStream(t, fair(1))
	for range whale {
		s.store("p0.whale")
	}
	for i := range others {
		s.store(fmt.Sprintf("p0.t%d", i%1000))
	}
	s.list()
	return s
}

// Thousand tenants behind a whale are read in bulk.
func TestManyBehindAWhale(t *testing.T) {
	longtest.Only(t)
	s := behindALargeTenant(t, 100_000, 100_000)
	got := strings.Fields(s.order(100_000, 64))
	counts := map[string]int{}
	for _, line := range got {
		counts[line]++
	}
	for line, n := range counts {
		if n < 98 || n > 101 {
			t.Errorf("%s has had %d of 100", line, n)
		}
	}
	if s.reads > 1000 || s.read > 250_000 {
		t.Errorf("%d requests and %d messages were read for 100,000", s.reads, s.read)
	}
}

// A thousand tenants behind a whale are read in the order of arrival also while apps take: to find one tenant's messages costs the server as
// much as hundreds in order.
func TestManyBehindAWhaleWhileAppsTake(t *testing.T) {
	s := behindALargeTenant(t, 20_000, 30_000)
	var asked []Read
	for taken, turn := 0, 0; taken < 30_000; turn = testloop.Next(turn) {
		s.take++
		got := s.q.Take(s.now, journal.Delivery{Boot: "b", Take: s.take}, 0, 64)
		s.ack(got)
		taken += len(got)
		if asked = append(asked, s.q.Reads()...); len(asked) > 0 {
			s.answer(asked[0])
			asked = asked[1:]
		}
	}
	if s.reads > 1000 {
		t.Errorf("%d requests and %d messages were read for 30,000", s.reads, s.read)
	}
	t.Logf("%d requests, %d messages", s.reads, s.read)
}

func TestCap(t *testing.T) {
	for _, share := range []bool{true, false} {
		s := newStream(t, config.Queue{Levels: 2, ConcurrencyPerKey: 2, FairShare: config.FairShare{Enabled: share}})
		s.publish(repeat(5, "p0.a")...)
		s.publish("p1.a", "p1.b", "p1.b", "p1.b")
		got := s.next(9)
		if n := fmt.Sprint(lines(got)); n != "[p0.a p0.a p1.b p1.b]" {
			t.Errorf("share %t: got %s", share, n)
		}
		s.ack(got[:1])
		if n := fmt.Sprint(lines(s.next(9))); n != "[p0.a]" {
			t.Errorf("share %t: then %s", share, n)
		}
	}
}

func lines(list []Taken) (l []string) {
	for _, m := range list {
		l = append(l, m.Line)
	}
	return l
}

// A failing message holds up those of its key, and nobody else.
func TestOrderedKeys(t *testing.T) {
	for _, share := range []bool{true, false} {
		s := newStream(t, config.Queue{Levels: 1, OrderedKeys: true, FairShare: config.FairShare{Enabled: share}})
		s.publish("p0.a", "p0.a", "p0.b")
		got := s.next(9)
		if n := fmt.Sprint(lines(got)); n != "[p0.a p0.b]" {
			t.Errorf("got %s", n)
		}
		s.settle(got[0], Nack, time.Second)
		s.ack(got[1:])
		if more := s.next(9); len(more) > 0 {
			t.Errorf("%v overtook a message that backs off", lines(more))
		}
		s.now = s.now.Add(time.Second)
		again := s.next(9)
		if len(again) != 1 || again[0].Seq != got[0].Seq || again[0].Attempt != 2 {
			t.Fatalf("then came %+v", again)
		}
		s.settle(again[0], Reject, 0)
		if next := s.next(9); len(next) != 1 || next[0].Seq != 2 {
			t.Errorf("behind a message that was given up, and is no dead letter yet: %+v", next)
		}
	}
}

func TestRetry(t *testing.T) {
	s := newStream(t, config.Queue{Levels: 1, Retry: config.Retry{MaxAttempts: 3, Backoff: []time.Duration{time.Second, 2 * time.Second}, Jitter: 0.5}})
	s.publish("p0.a", "p0.b")
	m := s.next(1)[0]
	for attempt, least := range []time.Duration{time.Second, 2 * time.Second} {
		s.settle(m, Nack, Backoff)
		until := s.q.state.Back[m.Seq].Until.Sub(s.now)
		if until < least || until > least*3/2 {
			t.Errorf("attempt %d waits %v", attempt+1, until)
		}
		s.now = s.now.Add(until - 1)
		if s.q.Due(s.now); s.q.jobs.IsReady(m.Seq) {
			t.Error("too soon")
		}
		s.now = s.now.Add(1)
		if m = s.next(1)[0]; m.Seq != 1 || m.Attempt != attempt+2 {
			t.Fatalf("got %+v", m)
		}
	}
	s.settle(m, Nack, Backoff)
	if d := takeAndReset(&s.effects().GivenUp); len(d) != 1 || d[0] != 1 {
		t.Errorf("givenUp: %v", d)
	}
	if got := s.next(9); len(got) != 1 || got[0].Seq != 2 {
		t.Errorf("got %v", lines(got))
	}
	s.q.DeadLettered(1)
	if !s.q.state.Finished.Has(1) {
		t.Error("it is not finished")
	}
}

func TestExpiry(t *testing.T) {
	s := newStream(t, fair(2))
	s.publish("p0.a", "p0.a", "p1.a")
	s.messages[0].Expires = start.Add(time.Second)
	s.now = start.Add(time.Second - 1)
	if got := s.next(1); len(got) != 1 || got[0].Seq != 1 {
		t.Fatalf("got %v", got)
	} else if s.settle(got[0], Nack, 0) != OK {
		return
	}
	s.now = start.Add(time.Second)
	if got := s.next(9); fmt.Sprint(lines(got)) != "[p0.a p1.a]" {
		t.Errorf("got %v", lines(got))
	}
	if !s.q.state.Finished.Has(1) {
		t.Error("the expired one is not finished")
	}
}

// What is lost on the way is no attempt; what an agent had that falls silent is one.
func TestHolders(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(4, "p0.a")...)
	got := s.next(2) // take 1
	s.take = 4
	late := s.next(1)
	if r := s.q.Beat(s.now, &Beat{Boot: "b", Open: 5, Held: []Holding{{Seq: got[0].Seq, Take: 1}, {Seq: 99, Take: 1}}}); fmt.Sprint(r) != "[{99 1 false false false false}]" {
		t.Errorf("revoked %v", r)
	}
	again := s.next(1)
	if len(again) != 1 || again[0].Seq != got[1].Seq || again[0].Attempt != 1 {
		t.Errorf("the lost one: %+v", again)
	}
	if len(late) != 1 || s.q.state.Out[late[0].Seq].Boot != "b" {
		t.Errorf("%+v: what may still arrive was taken back", late)
	}
	token := journal.Delivery{Boot: "b", Take: 1}
	if !s.q.Adopt(s.now, got[0].Seq, token, journal.Delivery{Boot: "c", Take: 1}) {
		t.Fatal("not adopted")
	}
	s.q.Adopt(s.now, got[0].Seq, token, journal.Delivery{Boot: "c", Take: 2}) // its app has extended twice, and the second answer is on its way
	s.q.Adopt(s.now, got[0].Seq, token, journal.Delivery{Boot: "c", Take: 1}) // and the first request is repeated
	if take := s.q.state.Out[got[0].Seq].Take; take != 2 {
		t.Errorf("it is adopted by take %d", take)
	}
	if r := s.q.Beat(s.now, &Beat{Boot: "c", Open: 2, Held: []Holding{{Seq: got[0].Seq, Take: 1}}}); len(r) > 0 {
		t.Errorf("the agent that has adopted it is told %+v", r)
	}
	if r := s.q.Beat(s.now, &Beat{Boot: "b", Open: 2, Held: []Holding{{Seq: got[0].Seq, Take: 1}}}); fmt.Sprint(r) != "[{1 1 false true false false}]" {
		t.Errorf("the agent that spoke for it is told %+v", r)
	}
	if st := s.q.Settle(s.now, &Settlement{Seq: got[0].Seq, Delivery: token, Result: Nack, By: "b"}); st != Expired {
		t.Errorf("and its lease ends there: %s", st)
	}
	s.now = s.now.Add(20 * time.Second)
	s.q.Beat(s.now, &Beat{Boot: "c", Open: 2, Held: []Holding{{Seq: got[0].Seq, Take: 1}}})
	s.now = s.now.Add(11 * time.Second)
	if silent := s.q.GiveUp(s.now); fmt.Sprint(silent) != "[b]" {
		t.Errorf("silent: %v", silent)
	}
	if st := s.q.Settle(s.now, &Settlement{Seq: got[0].Seq, Delivery: token, Result: Ack}); st != OK {
		t.Errorf("the adopted one: %s", st)
	}
	if st := s.q.Settle(s.now, &Settlement{Seq: got[0].Seq, Delivery: token, Result: Ack, Again: true}); st != OK {
		t.Errorf("its agent repeats the request: %s", st)
	}
	if st := s.q.Settle(s.now, &Settlement{Seq: got[0].Seq, Delivery: token, Result: Ack}); st != AlreadySettled {
		t.Errorf("its app settles twice: %s", st)
	}
	if r := s.q.Beat(s.now, &Beat{Boot: "b", Open: 2, Held: []Holding{{Seq: got[0].Seq, Take: 1}}}); fmt.Sprint(r) != "[{1 1 false true false false}]" {
		t.Errorf("the agent that gave it to its app is told %+v", r)
	}
	if st := s.q.Settle(s.now, &Settlement{Seq: again[0].Seq, Delivery: token, Result: Ack}); st != Expired {
		t.Errorf("the one of the silent agent: %s", st)
	}
	if got := s.next(9); len(got) != 3 || got[0].Attempt != 2 {
		t.Errorf("then %+v", got)
	}
}

// One at a time, by the highest fence.
// An agent can die while its take waits for messages to be read, which can take long, and be given up before it gets some.
func TestATakeOutlivesItsAgent(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.a")
	s.q.Heard(s.now, "b")
	s.now = s.now.Add(s.q.def.AckWait + 1)
	s.q.GiveUp(s.now)
	s.next(1)
	s.now = s.now.Add(s.q.def.AckWait + 1)
	if s.q.GiveUp(s.now); len(s.q.state.Out) > 0 {
		t.Error("what it got stays its own for ever")
	}
}

func TestSingle(t *testing.T) {
	def := fair(2)
	def.SingleActiveConsumer = true
	s := newStream(t, def)
	s.publish("p1.a", "p0.a", "p0.a")
	s.q.Tenure(s.now, 5, "a")
	got := s.next(9)
	if len(got) != 1 || got[0].Seq != 2 || len(s.next(9)) != 0 {
		t.Fatalf("got %v", got)
	}
	if s.q.Tenure(s.now, 4, "a") {
		t.Error("an old fence is good")
	}
	old := s.q.state.Out[2].Token()
	s.q.Tenure(s.now, 6, "a")
	if st := s.q.Settle(s.now, &Settlement{Seq: 2, Delivery: old, Result: Ack, Fence: 5}); st != LeaseLost {
		t.Errorf("a late ack: %s", st)
	}
	if st := s.q.Settle(s.now, &Settlement{Seq: 2, Delivery: old, Result: Ack}); st != Expired {
		t.Errorf("at another agent: %s", st)
	}
	if got := s.next(9); len(got) != 1 || got[0].Seq != 2 || got[0].Attempt != 2 {
		t.Errorf("then %+v", got)
	}
	if st := s.q.Settle(s.now, &Settlement{Seq: 2, Delivery: s.q.state.Out[2].Token(), Result: Ack}); st != OK {
		t.Errorf("an ack at another agent, before the next tenure: %s", st)
	}
	got = s.next(9)
	token := s.q.state.Out[got[0].Seq].Token()
	s.q.Adopt(s.now, got[0].Seq, token, journal.Delivery{Boot: "c", Take: 1})
	if s.q.Tenure(s.now, 7, "c"); len(s.next(9)) != 0 || s.q.state.Out[got[0].Seq].Token() != token {
		t.Error("the app extended it at the agent that holds the lease now, and lost it")
	}
	if s.q.Tenure(s.now, 8, "d"); s.q.state.Out[got[0].Seq].Boot != "c" {
		t.Error("a standby has won the lease after the restart, and takes the job from its live agent")
	}
	s.now = s.now.Add(liveSilence)
	if s.q.Tenure(s.now, 9, "d"); s.q.state.Out[got[0].Seq].Boot != "" {
		t.Error("another agent's tenure begins, and the message is still out")
	}
}

func TestControls(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.a", "p0.b", "p0.a", "p0.b", "p0.a", "p0.b", "p0.a", "p0.b")
	s.q.Control(api.QueueControls{PausedKeys: []api.PausedKey{{Key: "a"}}})
	if got := s.order(1, 1); got != "p0.b" {
		t.Errorf("got %s", got)
	}
	s.q.Control(api.QueueControls{Weights: []api.SetWeight{{Key: "a", Weight: 3}}})
	if got := s.order(4, 1); strings.Count(got, "a") != 3 {
		t.Errorf("got %s", got)
	}
	s.q.Control(api.QueueControls{Paused: &api.Said{}})
	if got := s.next(1); len(got) > 0 {
		t.Errorf("paused: got %v", got)
	}
}

// Subjects of plain publishers.
func TestAddresses(t *testing.T) {
	def := config.Queue{Levels: 3, DefaultPriority: 1, LevelNames: []string{"high", "medium", "low"}}
	for line, want := range map[string]Address{
		"p0.acme":    {0, "acme", false},
		"high.acme":  {0, "acme", false},
		"low._":      {2, "", false},
		"low":        {2, "", false},
		"2.a=2Eb":    {2, "a.b", false},
		"d.acme":     {1, "acme", false},
		"p7.acme":    {2, "acme", true},
		"p0.a.b":     {0, "a", true},
		"high.é":     {0, "é", true},
		"whatever.x": {2, "x", true},
	} {
		if got := AddressOf(&def, line); got != want {
			t.Errorf("%s: got %+v, want %+v", line, got, want)
		}
	}
}

// Whoever works on a cancelled message is told so, also by the next leader, and the message does not come again.
func TestCancel(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(3, "p0.a")...)
	got := s.next(1)
	for i, want := range []struct{ running, ok bool }{{true, true}, {false, true}} {
		if running, ok := s.q.Cancel(s.messages[i]); running != want.running || ok != want.ok {
			t.Errorf("message %d: %v %v", i, running, ok)
		}
	}
	if _, ok := s.q.Cancel(s.messages[0]); ok {
		t.Error("it is cancelled twice")
	}
	s.restart()
	if r := s.q.Beat(s.now, &Beat{Boot: "b", Open: 2, Held: []Holding{{Seq: 1, Take: 1}}}); fmt.Sprint(r) != "[{1 1 true false false true}]" {
		t.Errorf("its agent is told %v", r)
	}
	for _, r := range []Result{Ack, Nack, Ack} {
		if st := s.q.Settle(s.now, &Settlement{Seq: got[0].Seq, Delivery: journal.Delivery{Boot: "b", Take: 1}, Result: r}); st != Cancelled {
			t.Errorf("%s: %s", r, st)
		}
	}
	if left := s.next(5); len(left) != 1 || left[0].Seq != 3 {
		t.Errorf("left are %v", lines(left))
	}
}
