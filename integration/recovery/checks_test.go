package recovery

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// ending is what is there when everything is over, by message.
type ending struct {
	Left []string // waiting in its queue
	Dead []string // a dead letter
}

// judge runs all checks of queues with a single active consumer and returns what they found: nothing if all is well.
func (r *record) judge(e ending) (found []string) {
	for name, check := range map[string][]string{
		"fences": r.fences(), "overlaps": r.overlaps(), "order": r.order(), "overtaking": r.overtaking(e), "loss": r.loss(e), "duplicates": r.duplicates(),
	} {
		for _, f := range check {
			found = append(found, name+": "+f)
		}
	}
	return found
}

// fences checks that fences are there, never fall, and belong to one agent each.
func (r *record) fences() (found []string) {
	highest, owners := map[string]*hand{}, map[string]string{}
	for i := range r.Hands {
		h := &r.Hands[i]
		before, name := highest[h.Queue], fmt.Sprint(h.Queue, h.Fence)
		switch {
		case h.Fence == 0:
			found = append(found, fmt.Sprintf("%s came without a fence", h))
			continue
		case before != nil && h.Fence < before.Fence:
			found = append(found, fmt.Sprintf("%s came after %s", h, before))
		default:
			highest[h.Queue] = h
		}
		if owner := owners[name]; owner != "" && owner != h.Agent {
			found = append(found, fmt.Sprintf("%s has a fence that is %s's", h, owner))
		}
		owners[name] = h.Agent
	}
	return found
}

// overlaps checks that never two handlers of one queue run at the same time.
func (r *record) overlaps() (found []string) {
	last := map[string]*hand{} // of each queue, the one that runs longest
	for i := range r.Hands {
		h := &r.Hands[i]
		before := last[h.Queue]
		if before != nil && h.Got < r.until(before) {
			found = append(found, fmt.Sprintf("%s began while %s was still being handled", h, before))
		}
		if before == nil || r.until(h) > r.until(before) {
			last[h.Queue] = h
		}
	}
	return found
}

// until is when a handler counts as ended.
func (r *record) until(h *hand) time.Duration {
	end := h.Ended
	if end == 0 {
		end = 1<<63 - 1
	}
	for _, c := range r.Cuts {
		if c.Agent == h.Agent && c.At >= h.Got {
			end = min(end, c.At)
		}
	}
	return end
}

// order checks that, in each lane, messages come for the first time in the order in which they were stored.
func (r *record) order() (found []string) {
	came, last := map[stored]bool{}, map[string]*hand{}
	for i := range r.Hands {
		h := &r.Hands[i]
		lane := h.Queue + " " + h.Lane
		switch before := last[lane]; {
		case came[stored{h.Queue, h.ID}]:
		case before != nil && h.Seq < before.Seq:
			found = append(found, fmt.Sprintf("%s (%d) came for the first time after %s (%d)", h, h.Seq, before, before.Seq))
		default:
			last[lane] = h
		}
		came[stored{h.Queue, h.ID}] = true
	}
	return found
}

// overtaking checks that, in each lane, nothing comes while an earlier message that has come is unfinished.
func (r *record) overtaking(e ending) (found []string) {
	open := map[string][]*hand{} // by lane: the latest hand-over of each message that may be unfinished
	for i := range r.Hands {
		h := &r.Hands[i]
		lane := h.Queue + " " + h.Lane
		open[lane] = slices.DeleteFunc(open[lane], func(o *hand) bool {
			acked, _ := o.acked()
			return o.ID == h.ID || (acked || o.Result == "reject") && o.Ended <= h.Got || slices.Contains(e.Dead, o.ID)
		})
		for _, o := range open[lane] {
			if o.Seq < h.Seq {
				found = append(found, fmt.Sprintf("%s came although %s was unfinished", h, o))
			}
		}
		open[lane] = append(open[lane], h)
	}
	return found
}

// loss checks that what was stored was finished, is left or is a dead letter, and nothing of it twice. An ack over which an outage came is
// repeated, and answered with ok when the message is gone, although somebody else may have finished it.
func (r *record) loss(e ending) (found []string) {
	ends, maybe := map[string]int{}, map[string]bool{}
	for _, id := range slices.Concat(e.Left, e.Dead) {
		ends[id]++
	}
	known := map[string]bool{}
	for _, m := range r.Stored {
		known[m.ID] = true
	}
	for i := range r.Hands {
		h := &r.Hands[i]
		may, certain := h.acked()
		maybe[h.ID] = maybe[h.ID] || may
		if certain && !slices.ContainsFunc(r.Outages, func(o outage) bool { return h.Ended <= o.To && h.Told >= o.From }) {
			ends[h.ID]++
		}
		if !known[h.ID] {
			found = append(found, fmt.Sprintf("%s was never stored", h))
		}
	}
	for _, m := range r.Stored {
		if ends[m.ID] == 0 && !maybe[m.ID] {
			found = append(found, m.ID+" is neither finished, nor left, nor a dead letter")
		} else if ends[m.ID] > 1 {
			found = append(found, fmt.Sprintf("%s has ended %d times", m.ID, ends[m.ID]))
		}
	}
	return found
}

// duplicates checks that every hand-over of a message but its last one had a reason to be repeated, or was unfinished in an outage, and
// that nothing comes a second after it was finished.
func (r *record) duplicates() (found []string) {
	last := map[stored]*hand{}
	for i := range r.Hands {
		h := &r.Hands[i]
		if o := last[stored{h.Queue, h.ID}]; o != nil && !o.over() {
			_, done := o.acked()
			if done && h.Got > o.Told+time.Second || !slices.ContainsFunc(r.Outages, func(x outage) bool { return o.Got <= x.To && !(done && o.Told < x.From) }) {
				found = append(found, fmt.Sprintf("%s came again after %s, which was %s", h, o, o.fate()))
			}
		}
		last[stored{h.Queue, h.ID}] = h
	}
	return found
}

const ms = time.Millisecond

// sound is a record in which everything that may happen happens: a nack, a lost app, an ack without an answer, a takeover, two lanes, a
// message that is left and a dead one.
func sound() (*record, ending) {
	r := &record{Cuts: []cut{{"one", 90 * ms}}}
	for _, id := range strings.Split("abcdefg", "") {
		r.Stored = append(r.Stored, stored{"q", id})
	}
	for i, h := range []hand{
		{Agent: "one", ID: "a", Seq: 1, Fence: 10},
		{Agent: "one", ID: "b", Seq: 2, Fence: 10, Result: "nack"},
		{Agent: "one", ID: "d", Seq: 4, Fence: 10, Lane: "top"}, // of a higher level: it may come while b backs off
		{Agent: "one", ID: "b", Seq: 2, Fence: 10},
		{Agent: "one", ID: "c", Seq: 3, Fence: 10, Ended: 200 * ms, Status: "lease_lost"},
		{Agent: "two", ID: "c", Seq: 3, Fence: 20, Lost: "connection"},
		{Agent: "two", ID: "c", Seq: 3, Fence: 20},
		{Agent: "two", ID: "e", Seq: 5, Fence: 20, Status: "none"},
		{Agent: "one", ID: "e", Seq: 5, Fence: 30},
		{Agent: "one", ID: "f", Seq: 6, Fence: 30, Result: "reject"},
	} {
		h.Queue, h.Got = "q", time.Duration(10*i+10)*ms
		if i > 4 {
			h.Got += 40 * ms
		}
		if h.Ended == 0 {
			h.Ended = h.Got + ms
		}
		if h.Lost == "" {
			h.Told = h.Ended + ms
			if h.Result == "" {
				h.Result = "ack"
			}
			if h.Status == "" {
				h.Status = "ok"
			}
			h.Status = strings.TrimPrefix(h.Status, "none")
		}
		r.Hands = append(r.Hands, h)
	}
	return r, ending{Left: []string{"g"}, Dead: []string{"f"}}
}

// A sound record passes. Each check fails on one that is wrong in its way, and no other does.
func TestTheJudgeFindsWhatIsWrong(t *testing.T) {
	for _, c := range []struct {
		name  string
		spoil func(h []hand, r *record, e *ending)
		want  string // the checks that must find something
	}{
		{"nothing", func([]hand, *record, *ending) {}, ""},
		{"a hand-over without a fence", func(h []hand, _ *record, _ *ending) { h[0].Fence = 0 }, "fences"},
		{"a fence that falls", func(h []hand, _ *record, _ *ending) { h[8].Fence = 15 }, "fences"},
		{"two agents under one fence", func(h []hand, _ *record, _ *ending) { h[8].Fence = 20 }, "fences"},
		{"two agents at the same time", func(_ []hand, r *record, _ *ending) { r.Cuts = nil }, "overlaps"},
		{"one agent, two handlers", func(h []hand, _ *record, _ *ending) { h[0].Ended = 25 * ms }, "overlaps overtaking"},
		{"a handler that never ends", func(h []hand, _ *record, _ *ending) { h[5].Ended = 0 }, "overlaps"},
		{"first deliveries out of order", func(h []hand, _ *record, _ *ending) { h[7].Seq, h[8].Seq = 2, 2 }, "order"},
		{"overtaken while it backs off", func(h []hand, _ *record, _ *ending) { h[2].Lane = "" }, "order overtaking"},
		{"refused and gone", func(h []hand, _ *record, _ *ending) { h[0].Status = "expired" }, "loss overtaking"},
		{"never came", func(_ []hand, _ *record, e *ending) { e.Left = nil }, "loss"},
		{"nacked, gone, and no dead letter", func(h []hand, _ *record, e *ending) { h[9].Result, e.Dead = "nack", nil }, "loss"},
		{"acked and still there", func(_ []hand, _ *record, e *ending) { e.Left = append(e.Left, "a") }, "loss"},
		{"out of nowhere", func(_ []hand, r *record, _ *ending) { r.Stored = r.Stored[1:] }, "loss"},
		{"acked twice", func(h []hand, _ *record, _ *ending) { h[7].Status = "ok" }, "duplicates loss"},
		{"acked twice, as an outage came over it", func(h []hand, r *record, _ *ending) {
			h[7].Status, r.Outages = "ok", []outage{{h[7].Got, h[7].Told}}
		}, ""},
		{"again without a reason", func(h []hand, _ *record, _ *ending) { h[5].Lost = "" }, "duplicates"},
		{"again by an outage", func(h []hand, r *record, _ *ending) {
			h[5].Lost, r.Outages = "", []outage{{95 * ms, 96 * ms}, {102 * ms, 103 * ms}}
		}, ""},
		{"again by an outage that came later", func(h []hand, r *record, _ *ending) {
			h[7].Status, r.Outages = "ok", []outage{{h[7].Told + ms, h[8].Got}}
		}, "duplicates loss"},
	} {
		r, e := sound()
		c.spoil(r.Hands, r, &e)
		var by []string
		found := r.judge(e)
		for _, f := range found {
			check, _, _ := strings.Cut(f, ": ")
			by = append(by, check)
		}
		slices.Sort(by)
		if got := strings.Join(slices.Compact(by), " "); got != c.want {
			t.Errorf("%s: found by %q, want %q\n%s", c.name, got, c.want, strings.Join(found, "\n"))
		}
	}
}

// judged is a verdict on what a checker found in a record.
func judged(t *testing.T, h *record, promise string, found []string) {
	t.Helper()
	if n := len(found); n > 20 {
		found = append(found[:20], fmt.Sprintf("… %d more", n-20))
	}
	if len(found) > 0 {
		t.Errorf("the record of %d hand-overs shows\n%s", len(h.Hands), strings.Join(found, "\n"))
	}
	harness.Verdict(t, promise, len(found) == 0, "%d stored, %d hand-overs, %d findings", len(h.Stored), len(h.Hands), len(found))
}
