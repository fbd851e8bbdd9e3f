//go:build long

package recovery

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// finalState is what is there when everything is over, by message.
type finalState struct {
	Left []string // waiting in its queue
	Dead []string // a dead letter
}

// checkAll runs all checks of queues with a single active consumer and returns what they found: nothing if all is well.
func (r *record) checkAll(e finalState) (found []string) {
	for name, check := range map[string][]string{
		"fences": r.checkFences(), "overlaps": r.checkOverlaps(), "order": r.checkOrder(), "overtaking": r.checkOvertaking(e), "loss": r.checkLoss(e), "duplicates": r.checkDuplicates(),
	} {
		for _, f := range check {
			found = append(found, name+": "+f)
		}
	}
	return found
}

// checkFences checks that fences are there, never fall, and belong to one agent each.
func (r *record) checkFences() (found []string) {
	highest, owners := map[string]*handover{}, map[string]string{}
	for i := range r.Handovers {
		h := &r.Handovers[i]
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

// checkOverlaps checks that never two handlers of one queue run at the same time.
func (r *record) checkOverlaps() (found []string) {
	last := map[string]*handover{} // of each queue, the one that runs longest
	for i := range r.Handovers {
		h := &r.Handovers[i]
		before := last[h.Queue]
		if before != nil && h.Got < r.endOf(before) {
			found = append(found, fmt.Sprintf("%s began while %s was still being handled", h, before))
		}
		if before == nil || r.endOf(h) > r.endOf(before) {
			last[h.Queue] = h
		}
	}
	return found
}

// endOf is when a handler counts as ended.
func (r *record) endOf(h *handover) time.Duration {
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

// checkOrder checks that, in each lane, messages come for the first time in the order in which they were stored.
func (r *record) checkOrder() (found []string) {
	came, last := map[stored]bool{}, map[string]*handover{}
	for i := range r.Handovers {
		h := &r.Handovers[i]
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

// checkOvertaking checks that, in each lane, nothing comes while an earlier message that has come is unfinished.
func (r *record) checkOvertaking(e finalState) (found []string) {
	open := map[string][]*handover{} // by lane: the latest hand-over of each message that may be unfinished
	for i := range r.Handovers {
		h := &r.Handovers[i]
		lane := h.Queue + " " + h.Lane
		open[lane] = slices.DeleteFunc(open[lane], func(o *handover) bool {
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

// checkLoss checks that what was stored was finished, is left or is a dead letter, and nothing of it twice. An ack over which an outage came is
// repeated, and answered with ok when the message is gone, although somebody else may have finished it.
func (r *record) checkLoss(e finalState) (found []string) {
	ends, maybe := map[string]int{}, map[string]bool{}
	for _, id := range slices.Concat(e.Left, e.Dead) {
		ends[id]++
	}
	known := map[string]bool{}
	for _, m := range r.Stored {
		known[m.ID] = true
	}
	for i := range r.Handovers {
		h := &r.Handovers[i]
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

// checkDuplicates checks that every hand-over of a message but its last one had a reason to be repeated, or was unfinished in an outage, and
// that nothing comes a second after it was finished.
func (r *record) checkDuplicates() (found []string) {
	last := map[stored]*handover{}
	for i := range r.Handovers {
		h := &r.Handovers[i]
		if o := last[stored{h.Queue, h.ID}]; o != nil && !o.mayRepeat() {
			_, done := o.acked()
			if done && h.Got > o.Told+time.Second || !slices.ContainsFunc(r.Outages, func(x outage) bool { return o.Got <= x.To && !(done && o.Told < x.From) }) {
				found = append(found, fmt.Sprintf("%s came again after %s, which was %s", h, o, o.outcome()))
			}
		}
		last[stored{h.Queue, h.ID}] = h
	}
	return found
}

const ms = time.Millisecond

// validRecord is a record in which everything that may happen happens: a nack, a lost app, an ack without an answer, a takeover, two lanes, a
// message that is left and a dead one.
func validRecord() (*record, finalState) {
	r := &record{Cuts: []cut{{"one", 90 * ms}}}
	for id := range strings.SplitSeq("abcdefg", "") {
		r.Stored = append(r.Stored, stored{"q", id})
	}
	for i, h := range []handover{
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
		r.Handovers = append(r.Handovers, h)
	}
	return r, finalState{Left: []string{"g"}, Dead: []string{"f"}}
}

// A sound record passes. Each check fails on one that is wrong in its way, and no other does.
func TestTheJudgeFindsWhatIsWrong(t *testing.T) {
	for _, c := range []struct {
		name  string
		spoil func(h []handover, r *record, e *finalState)
		want  string // the checks that must find something
	}{
		{"nothing", func([]handover, *record, *finalState) {}, ""},
		{"a hand-over without a fence", func(h []handover, _ *record, _ *finalState) { h[0].Fence = 0 }, "fences"},
		{"a fence that falls", func(h []handover, _ *record, _ *finalState) { h[8].Fence = 15 }, "fences"},
		{"two agents under one fence", func(h []handover, _ *record, _ *finalState) { h[8].Fence = 20 }, "fences"},
		{"two agents at the same time", func(_ []handover, r *record, _ *finalState) { r.Cuts = nil }, "overlaps"},
		{"one agent, two handlers", func(h []handover, _ *record, _ *finalState) { h[0].Ended = 25 * ms }, "overlaps overtaking"},
		{"a handler that never ends", func(h []handover, _ *record, _ *finalState) { h[5].Ended = 0 }, "overlaps"},
		{"first deliveries out of order", func(h []handover, _ *record, _ *finalState) { h[7].Seq, h[8].Seq = 2, 2 }, "order"},
		{"overtaken while it backs off", func(h []handover, _ *record, _ *finalState) { h[2].Lane = "" }, "order overtaking"},
		{"refused and gone", func(h []handover, _ *record, _ *finalState) { h[0].Status = "expired" }, "loss overtaking"},
		{"never came", func(_ []handover, _ *record, e *finalState) { e.Left = nil }, "loss"},
		{"nacked, gone, and no dead letter", func(h []handover, _ *record, e *finalState) { h[9].Result, e.Dead = "nack", nil }, "loss"},
		{"acked and still there", func(_ []handover, _ *record, e *finalState) { e.Left = append(e.Left, "a") }, "loss"},
		{"out of nowhere", func(_ []handover, r *record, _ *finalState) { r.Stored = r.Stored[1:] }, "loss"},
		{"acked twice", func(h []handover, _ *record, _ *finalState) { h[7].Status = "ok" }, "duplicates loss"},
		{"acked twice, as an outage came over it", func(h []handover, r *record, _ *finalState) {
			h[7].Status, r.Outages = "ok", []outage{{h[7].Got, h[7].Told}}
		}, ""},
		{"again without a reason", func(h []handover, _ *record, _ *finalState) { h[5].Lost = "" }, "duplicates"},
		{"again by an outage", func(h []handover, r *record, _ *finalState) {
			h[5].Lost, r.Outages = "", []outage{{95 * ms, 96 * ms}, {102 * ms, 103 * ms}}
		}, ""},
		{"again by an outage that came later", func(h []handover, r *record, _ *finalState) {
			h[7].Status, r.Outages = "ok", []outage{{h[7].Told + ms, h[8].Got}}
		}, "duplicates loss"},
	} {
		r, e := validRecord()
		c.spoil(r.Handovers, r, &e)
		var by []string
		found := r.checkAll(e)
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

// reportFindings is a verdict on what a checker found in a record.
func reportFindings(t *testing.T, h *record, promise string, found []string) {
	t.Helper()
	if n := len(found); n > 20 {
		found = append(found[:20], fmt.Sprintf("… %d more", n-20))
	}
	if len(found) > 0 {
		t.Errorf("the record of %d hand-overs shows\n%s", len(h.Handovers), strings.Join(found, "\n"))
	}
	harness.CheckPromise(t, promise, len(found) == 0, "%d stored, %d hand-overs, %d findings", len(h.Stored), len(h.Handovers), len(found))
}
