package queue

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

// oracle knows everything that waits, and says what may not happen.
type oracle struct {
	*stream
	def       config.Queue
	until     map[uint64]time.Time // not before, of those that came back
	out       map[uint64]Taken
	done      map[uint64]bool
	tried     map[uint64]int
	taken     map[uint64]bool
	stopped   map[string]bool // paused tenants
	weight    float64         // that is set for b; 0: none
	plans     map[string]string
	redefined bool
}

// control tells the queue what is set.
func (o *oracle) control() {
	var set api.QueueControls
	for key := range o.stopped {
		set.PausedKeys = append(set.PausedKeys, api.PausedKey{Key: key})
	}
	if o.weight > 0 {
		set.Weights = []api.SetWeight{{Key: "b", Weight: o.weight}}
	}
	o.q.Control(set)
}

func (o *oracle) keyOf(m *Message) string { return AddressOf(&o.def, m.Line).Key }

// ready reports whether a message could be handed out now, by the rules alone.
func (o *oracle) ready(m *Message) bool {
	if _, out := o.out[m.Seq]; out || o.done[m.Seq] || o.until[m.Seq].After(o.now) || !m.Expires.IsZero() && !m.Expires.After(o.now) {
		return false
	}
	a := AddressOf(&o.def, m.Line)
	if o.def.KeysApart() && o.stopped[a.Key] {
		return false
	}
	running := 0
	for _, r := range o.out {
		if r.Key == a.Key || r.Message != nil && o.keyOf(r.Message) == a.Key {
			running++
		}
	}
	if limit := o.limit(a.Key); limit > 0 && running >= limit {
		return false
	}
	if total := o.def.Limits.InFlight; total > 0 && len(o.out) >= total || o.def.SingleActiveConsumer && len(o.out) > 0 {
		return false
	}
	if !o.def.OrderedKeys && !o.def.SingleActiveConsumer {
		return true
	}
	for _, other := range o.messages { // nothing is overtaken by those behind it
		b := AddressOf(&o.def, other.Line)
		if expired := !other.Expires.IsZero() && !other.Expires.After(o.now); expired || o.done[other.Seq] || b.Level != a.Level || b.Key != a.Key && o.def.KeysApart() {
			continue
		}
		later := o.until[other.Seq].After(o.now)
		first := other.Seq < m.Seq
		if o.taken[m.Seq] && !o.taken[other.Seq] {
			first = false // m came back, and was in another level before
		}
		if first || later {
			return false
		}
	}
	return true
}

// limit is how many messages of a tenant may be out.
func (o *oracle) limit(key string) int {
	plan, ok := o.def.Plans[o.plans[key]]
	if !ok {
		plan = o.def.Plans["default"]
	}
	switch {
	case o.def.OrderedKeys:
		return 1
	case plan.InFlight > 0:
		return plan.InFlight
	}
	return o.def.ConcurrencyPerKey
}

// check judges a hand-out.
func (o *oracle) check(t *rapid.T, got Taken) {
	if !o.ready(o.messages[got.Seq-1]) {
		t.Fatalf("%d (%s) was handed out, and is not ready", got.Seq, got.Line)
	}
	for _, m := range o.messages {
		if a := AddressOf(&o.def, m.Line); o.ready(m) {
			switch {
			case a.Level < got.Level && o.def.StarvationGuard > 0: // it may be that one's turn
			case a.Level < got.Level:
				t.Fatalf("%d (%s) was handed out before %d (%s)", got.Seq, got.Line, m.Seq, m.Line)
			case a.Level > got.Level || o.def.KeysApart() && o.def.FairShare.Enabled && a.Key != got.Key:
			case o.redefined && a.Key != got.Key: // one that came back from another level may stand before the oldest
			case o.taken[m.Seq] == o.taken[got.Seq] && m.Seq < got.Seq:
				t.Fatalf("%d (%s) was handed out before the older %d (%s)", got.Seq, got.Line, m.Seq, m.Line)
			case o.taken[m.Seq] && !o.taken[got.Seq] && (a.Key == got.Key || !o.def.KeysApart()):
				t.Fatalf("%d was handed out before %d, which had come back", got.Seq, m.Seq)
			}
		}
	}
	if got.Attempt != o.tried[got.Seq]+1 {
		t.Fatalf("%d: attempt %d after %d", got.Seq, got.Attempt, o.tried[got.Seq])
	}
	o.taken[got.Seq] = true
	o.out[got.Seq] = got
}

// evict makes room for a newcomer, and judges who has to go: the oldest that wait, of the lowest levels, and none above the newcomer.
func (o *oracle) evict(t *rapid.T, line string, n int) {
	own, want, waiting := AddressOf(&o.def, line), []uint64(nil), 0
	for level := o.def.Levels - 1; level >= 0; level-- {
		for _, m := range o.messages {
			_, out := o.out[m.Seq]
			if out || o.done[m.Seq] || AddressOf(&o.def, m.Line).Level != level {
				continue
			}
			if waiting++; level >= own.Level && len(want) < n {
				want = append(want, m.Seq)
			}
		}
	}
	for turn := 0; ; turn = testloop.Next(turn) {
		o.fill()
		victims, verdict := o.q.Evictable(o.now, Newcomer{Line: line, Size: 1, Messages: n})
		switch {
		case verdict == Unread:
			continue
		case verdict == Freed:
			if !slices.ContainsFunc(o.messages, func(m *Message) bool { return !o.done[m.Seq] && o.q.state.Finished.Has(m.Seq) }) {
				t.Fatal("no job has expired")
			}
		case len(want) == n && verdict == Victims:
			for i, m := range victims {
				if m.Seq != want[i] {
					t.Fatalf("%d has to go, and not %d", m.Seq, want[i])
				}
				o.q.Remove(m, journal.Evicted)
				o.done[m.Seq] = true
			}
		case len(want) == n || verdict == Victims || verdict == AllInHand && waiting >= n:
			t.Fatalf("verdict %d about %v; %d wait, of which %v can go for %s", verdict, victims, waiting, want, line)
		}
		return
	}
}

func TestAgainstAnOracle(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		def := config.Queue{
			Levels: rapid.IntRange(1, 3).Draw(t, "levels"), FairShare: config.FairShare{Enabled: rapid.Bool().Draw(t, "fair")},
			ConcurrencyPerKey: rapid.IntRange(0, 2).Draw(t, "cap"), OrderedKeys: rapid.IntRange(0, 3).Draw(t, "ordered") == 0,
			SingleActiveConsumer: rapid.IntRange(0, 4).Draw(t, "single") == 0, AckWait: time.Minute,
			StarvationGuard: rapid.SampledFrom([]int{0, 0, 2}).Draw(t, "guard"),
		}
		def.DefaultPriority = (def.Levels - 1) / 2
		def.Limits.InFlight = rapid.SampledFrom([]int{0, 0, 3}).Draw(t, "total")
		if rapid.Bool().Draw(t, "plans") {
			def.Plans = map[string]config.Plan{"free": {InFlight: 1}, "premium": {InFlight: 3}, "none": {}, "default": {InFlight: rapid.IntRange(0, 2).Draw(t, "default")}}
		}
		o := &oracle{stream: newStream(t, def), def: def, until: map[uint64]time.Time{}, out: map[uint64]Taken{}, done: map[uint64]bool{},
			tried: map[uint64]int{}, taken: map[uint64]bool{}, stopped: map[string]bool{}, plans: map[string]string{}}
		o.q.pooled.threshold = rapid.SampledFrom([]int{defaultPoolThreshold, 0}).Draw(t, "pool")
		chance := rapid.Uint64().Draw(t, "replicas")
		o.behind = func() bool {
			chance = chance*6364136223846793005 + 1442695040888963407
			return chance>>62 == 0
		}
		some := rapid.SampledFrom([]string{"p0.a", "p0.b", "p1.a", "p1.b", "p2.a", "d.a", "d._", "p9.b", "odd", "p0.c", "p0.d", "p0.e"})
		pick := func() (list []Taken) {
			for _, m := range o.messages {
				if g, ok := o.out[m.Seq]; ok {
					list = append(list, g)
				}
			}
			return list
		}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			switch rapid.IntRange(0, 9).Draw(t, "step") {
			case 0, 1, 2:
				for range rapid.IntRange(1, 5).Draw(t, "n") {
					m := o.store(some.Draw(t, "line"))
					if rapid.IntRange(0, 9).Draw(t, "ttl") == 0 {
						m.Expires = o.now.Add(time.Second)
					}
					m.Plan = rapid.SampledFrom([]string{"", "", "free", "premium", "none", "unknown"}).Draw(t, "plan")
					if _, known := o.def.Plans[m.Plan]; known {
						o.plans[o.keyOf(m)] = m.Plan
					}
					o.q.Stored(m.Line, journal.Mark{Seq: m.Seq, At: o.now}, m.Plan)
				}
			case 3, 4, 5:
				n := rapid.IntRange(1, 4).Draw(t, "take")
				got := o.next(n)
				for _, m := range got {
					o.check(t, m)
				}
				if len(got) < n {
					for _, m := range o.messages {
						if o.ready(m) {
							t.Fatalf("%d of %d were handed out, and %d (%s) is ready", len(got), n, m.Seq, m.Line)
						}
					}
				}
			case 6, 7:
				if out := pick(); len(out) > 0 {
					m := rapid.SampledFrom(out).Draw(t, "which")
					delete(o.out, m.Seq)
					switch rapid.IntRange(0, 3).Draw(t, "result") {
					case 0:
						d := rapid.SampledFrom([]time.Duration{0, time.Second}).Draw(t, "delay")
						o.settle(m, Nack, d)
						o.until[m.Seq], o.tried[m.Seq] = o.now.Add(d), o.tried[m.Seq]+1
					case 1:
						o.settle(m, Unused, 0)
					default:
						o.settle(m, Ack, 0)
						o.done[m.Seq] = true
					}
				}
			case 8:
				o.now = o.now.Add(rapid.SampledFrom([]time.Duration{time.Millisecond, 700 * time.Millisecond}).Draw(t, "later"))
			case 9:
				switch rapid.IntRange(0, 6).Draw(t, "rare") {
				case 0:
					o.restart()
					o.control()
				case 3: // another definition; what is out stays so
					o.redefined = true
					if rapid.Bool().Draw(t, "more than limits") {
						o.def.Levels = rapid.IntRange(1, 3).Draw(t, "new levels")
						o.def.DefaultPriority = o.def.Levels - 1
						o.def.FairShare.Enabled = rapid.Bool().Draw(t, "now fair")
					}
					o.def.Limits.InFlight = rapid.IntRange(0, 2).Draw(t, "new total")
					if o.q.Reload(o.now, o.def); !o.q.HasListing() {
						o.list()
					}
				case 4: // some notices were lost
					o.list()
				case 5:
					o.weight = float64(rapid.IntRange(0, 3).Draw(t, "weight"))
					o.control()
				case 6:
					o.evict(t, some.Draw(t, "newcomer"), rapid.IntRange(1, 3).Draw(t, "victims"))
				case 1:
					if o.stopped["a"] {
						delete(o.stopped, "a")
					} else {
						o.stopped["a"] = true
					}
					o.control()
				case 2:
					m := o.messages[min(len(o.messages), rapid.IntRange(0, 50).Draw(t, "purged")):]
					if len(m) > 0 {
						_, out := o.out[m[0].Seq]
						waits := !out && !o.q.state.Finished.Has(m[0].Seq)
						if removed := o.q.Remove(m[0], "purged"); removed != waits {
							t.Fatalf("purging %d: %t, want %t", m[0].Seq, removed, waits)
						}
						if waits {
							o.done[m[0].Seq] = true
						}
					}
				}
			}
			for _, m := range o.messages {
				if !m.Expires.IsZero() && o.q.state.Finished.Has(m.Seq) && !o.done[m.Seq] {
					if m.Expires.After(o.now) {
						t.Fatalf("%d expired too soon", m.Seq)
					}
					o.done[m.Seq] = true
				}
			}
		}
		o.stopped = map[string]bool{}
		o.control()
		o.now = o.now.Add(time.Hour)
		for turn := 0; len(o.done) < len(o.messages); turn = testloop.Next(turn) {
			got := o.next(3)
			for _, m := range got {
				o.check(t, m)
			}
			out := pick()
			for _, m := range out {
				o.settle(m, Ack, 0)
				o.done[m.Seq] = true
				delete(o.out, m.Seq)
			}
			for _, m := range o.messages {
				if o.q.state.Finished.Has(m.Seq) {
					o.done[m.Seq] = true
				}
			}
			if len(got)+len(out) == 0 && len(o.done) < len(o.messages) {
				t.Fatalf("%d of %d are finished, and nothing more comes", len(o.done), len(o.messages))
			}
		}
		o.next(1) // what was believed to be there is looked for
		for _, c := range o.q.backlog.Classes() {
			if c.Waiting() != 0 {
				t.Fatalf("%s: %d are counted as waiting, and none is", c.Filter, c.Waiting())
			}
		}
		if o.q.waiting.odd != 0 || len(o.q.waiting.bySubject) > 0 || o.q.backlog.Bytes() != 0 || o.def.KeysApart() && len(o.q.shares)+len(o.q.tenants)+o.q.backlog.SubjectCount() > 0 {
			t.Fatalf("left in memory: %s", fmt.Sprint(o.q.waiting, o.q.backlog.Bytes(), len(o.q.shares), len(o.q.tenants), o.q.backlog.SubjectCount()))
		}
	})
}

func TestAJobThatHasJustExpiredSparesAVictim(t *testing.T) {
	s := newStream(t, config.Queue{Levels: 1})
	for i := range 2 {
		m := s.store("p0.a")
		m.Expires = s.now.Add(time.Duration(1+i) * time.Second)
		s.q.Stored(m.Line, m.Mark(), "")
	}
	newcomer := Newcomer{Line: "p0.a", Size: 1, Messages: 1}
	s.q.Evictable(s.now, newcomer)
	s.fill()
	if victims, _ := s.q.Evictable(s.now.Add(1500*time.Millisecond), newcomer); len(victims) > 0 || !s.q.state.Finished.Has(1) {
		t.Errorf("%d have to go, although the first job's room is free", len(victims))
	}
}
