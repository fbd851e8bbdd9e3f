package queue

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/spare"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

var holdSeeds = flag.Int("holdseeds", 0, "how many seeds TestEveryWaitHasAReasonAndEverythingDrains runs")

// holdsModel draws all reasons to wait together. It judges only by what the manual promises.
type holdsModel struct {
	*stream
	random          *rand.Rand
	crashes, locked bool
	controls        api.QueueControls
	reports         []storage.Report
	deadHaveRoom    bool
	fleet           spare.Report
	running         []Taken
	started         map[uint64]bool
	trace           []string
}

func TestEveryWaitHasAReasonAndEverythingDrains(t *testing.T) {
	for seed := range cmp.Or(*holdSeeds, longtest.Size(100, 1000)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			o := newHoldsModel(t, uint64(seed))
			for i := range 150 {
				if o.step(); i%25 == 24 { // seldom, because a lookup takes a tenant out of its pool
					o.checkViews()
				}
			}
			o.drainAll()
		})
	}
}

func (o *holdsModel) oneIn(n int) bool { return o.random.IntN(n) == 0 }

// sometimes returns the value in one case of n, and otherwise the zero value.
func sometimes[T any](o *holdsModel, n int, value T) (drawn T) {
	if o.oneIn(n) {
		return value
	}
	return drawn
}

func anyOf[T any](o *holdsModel, values ...T) T { return values[o.random.IntN(len(values))] }

func (o *holdsModel) log(words ...any) { o.trace = append(o.trace, fmt.Sprintln(words...)) }

func (o *holdsModel) require(holds bool, promise string, details ...any) {
	o.t.Helper()
	if !holds {
		o.t.Fatalf("broken: %s: %+v\n%s", promise, details, strings.Join(o.trace, ""))
	}
}

func newHoldsModel(t *testing.T, seed uint64) *holdsModel {
	o := &holdsModel{random: rand.New(rand.NewPCG(seed, 1)), started: map[uint64]bool{}, fleet: spare.Report{Slots: 4}}
	def := config.Queue{Name: "q", Levels: 2, StarvationGuard: sometimes(o, 2, 2), Steps: &config.Steps{GiveWay: time.Millisecond}}
	def.Retry = config.Retry{MaxAttempts: 3, Backoff: []time.Duration{time.Second}}
	def.Storage.JournalBytes = sometimes[int64](o, 4, 3000)
	def.Limits = sometimes(o, 3, config.Limits{InFlight: 3, Headroom: o.random.IntN(2)})
	def.Limits.MaxRetrying = sometimes[int64](o, 2, 6)
	def.Limits.Rate = sometimes(o, 4, config.Rate{Starts: 2, Per: time.Second})
	def.Limits.CostRate = sometimes(o, 4, config.CostRate{Cost: 3, Per: time.Second})
	def.SingleActiveConsumer = o.oneIn(12)
	if !o.oneIn(6) {
		def.FairShare = config.FairShare{Enabled: true, Storage: o.oneIn(2), By: anyOf(o, config.ShareByTurns, config.ShareByCost, config.ShareByTime)}
		def.FairShare.SpareSlots, def.OrderedKeys = o.oneIn(2), o.oneIn(6)
		def.FairShare.SlowStart = def.FairShare.SpareSlots && o.oneIn(2)
		def.Plans = map[string]config.Plan{config.DefaultPlan: {
			InFlight: sometimes(o, 3, 2),
			Rate:     sometimes(o, 4, config.Rate{Starts: 1, Per: time.Second}),
			CostRate: sometimes(o, 4, config.CostRate{Cost: 2, Per: time.Second}),
		}}
	}
	o.stream, o.crashes, o.locked = newStream(t, def), o.oneIn(3), o.oneIn(2) && !def.OrderedKeys && !def.SingleActiveConsumer
	if o.oneIn(4) {
		o.q.pooled.threshold = 0
	}
	settings, _ := def.MarshalJSON()
	o.log(string(settings))
	return o
}

func (o *holdsModel) step() {
	key := anyOf(o, "a", "b", "c")
	switch op := o.random.IntN(25); {
	case op < 5:
		m := o.store(fmt.Sprintf("p%d.%s", o.random.IntN(2), key))
		if m.Kind = sometimes(o, 3, "mail"); o.locked {
			m.Lock = anyOf(o, "", "", "x", "y")
		}
		o.q.Stored(m.Line, m.Mark(), "")
		o.log("publish", m.Seq, m.Line, m.Kind, m.Lock)
	case op < 11:
		if !o.pull() {
			o.checkReasons()
		}
	case op < 17:
		o.endOne()
	case op == 17:
		o.controls = api.QueueControls{Paused: sometimes(o, 8, &api.Said{}), PausedKinds: sometimes(o, 2, []api.PausedKind{{Kind: "mail"}})}
		if o.q.def.KeysApart() {
			o.controls.PausedKeys = sometimes(o, 3, []api.PausedKey{{Key: key}})
		}
		o.log("pause", o.controls.Paused != nil, len(o.controls.PausedKinds), len(o.controls.PausedKeys), key)
	case op == 18:
		o.reports = []storage.Report{{Key: key, Store: anyOf(o, api.StoreSteps, api.StoreDead), Pressure: anyOf(o, 0, storage.AtShare, storage.Exhausted)}}
		o.deadHaveRoom = o.oneIn(2)
		o.q.OfferRoom(o.now, sometimes(o, 2, StepRoom{200, 200}))
		o.log("storage", o.reports, o.deadHaveRoom)
	case op == 19 && o.oneIn(3):
		o.log("failover")
		o.restart()
	case op == 20 && o.last > 0:
		if m := anyOf(o, o.messages...); o.q.Ready(o.now, m.Seq) {
			o.log("cancel", m.Seq)
			o.q.Cancel(m)
		}
	case op == 21 && o.oneIn(3):
		o.log("wake")
		o.q.Wake(o.now, Wake{})
	case op == 22 && o.oneIn(2):
		o.fleet = spare.Report{Slots: anyOf(o, 0, 2, 4, 4, 5, 16), Unknown: o.oneIn(8)}
		o.log("fleet", o.fleet)
	default:
		o.now = o.now.Add(700 * time.Millisecond)
		o.log("time passes")
	}
	o.inform()
}

// inform does what the leader does for the queue between two events.
func (o *holdsModel) inform() {
	if o.q.Control(o.controls); !o.q.HasListing() {
		o.list()
	}
	o.q.ReportStorage(o.now, o.reports)
	o.q.ReportSlots(o.now, "b", o.fleet)
	o.q.Due(o.now)
	if o.deadHaveRoom {
		for _, seq := range takeAndReset(&o.effects().GivenUp) {
			o.q.DeadLettered(seq)
		}
	}
}

func (o *holdsModel) hasEnded(m *Message) bool {
	return o.q.state.Finished.Has(m.Seq) || o.q.state.Back[m.Seq].Final != ""
}

func (o *holdsModel) isPausedByName(key string) bool {
	return o.controls.Paused != nil || slices.Contains(o.controls.PausedKeys, api.PausedKey{Key: key})
}

// pull offers the queue a free worker, and reports whether a job started.
func (o *holdsModel) pull() bool {
	got := o.next(1)
	if len(got) == 0 {
		o.log("nothing starts")
		return false
	}
	job := got[0]
	o.log("start", job.Seq, job.Isolation)
	o.require(!o.isPausedByName(job.Key) && (job.Kind == "" || o.controls.PausedKinds == nil), "nothing starts during a pause")
	for _, other := range o.messages {
		if other.Seq == job.Seq || o.hasEnded(other) {
			continue
		}
		isEarlier, sharesLock := other.Seq < job.Seq && other.Line == job.Line, job.Lock != "" && other.Lock == job.Lock
		o.require(!isEarlier || !o.q.def.OrderedKeys, "a tenant's order holds", other.Seq)
		o.require(!isEarlier || !sharesLock, "a lock's order holds", other.Seq)
		o.require(!sharesLock || !o.started[other.Seq], "a lock has one holder", other.Seq)
	}
	o.started[job.Seq], o.running = true, append(o.running, job)
	return true
}

func (o *holdsModel) endOne() {
	if len(o.running) == 0 {
		return
	}
	i := o.random.IntN(len(o.running))
	job := o.running[i]
	o.running = slices.Delete(o.running, i, i+1)
	how := anyOf(o, []Settlement{
		{Result: Ack}, {Result: Ack}, {Result: Nack, Delay: Backoff}, {Result: Nack}, {Result: Reject}, {Result: Unused},
		{Delay: time.Second, WholeKey: true, WholeQueue: o.oneIn(4)}, {Delay: time.Second, NoWork: true},
		{Pause: journal.Sleeping, Delay: time.Second}, {Pause: journal.Stopped},
		{Pause: journal.ForStorage, Delay: time.Hour, Room: journal.RoomFor(100, o.oneIn(2))},
	}...)
	if o.crashes && job.Key == "a" {
		how = Settlement{Result: Lost, Crashed: true, Witness: SawNobody}
	} else if o.oneIn(4) && o.q.GiveWay(o.now, job.Seq) {
		how = Settlement{Pause: journal.GaveWay}
	} else if o.oneIn(4) && !o.q.ChargeStep(o.now, job.Seq, StepCost{fmt.Sprint(len(o.trace)), 2}) {
		how = Settlement{Pause: journal.ForBudget}
	}
	o.log("end", job.Seq, how.Result, how.Pause.Reason(), how.Delay, how.WholeKey, how.WholeQueue)
	o.end(job, how)
}

// checkReasons runs when a free worker has got no job.
func (o *holdsModel) checkReasons() {
	status := o.q.Numbers(o.now, 9)
	paused := map[string]int{}
	for _, b := range o.q.state.Back {
		if b.Past.Pause != 0 && b.Final == "" && b.Until.After(o.now) {
			paused[AddressOf(&o.q.def, b.Line).Key]++
		}
	}
	o.require(status.Levels[0].Paused+status.Levels[1].Paused == paused["a"]+paused["b"]+paused["c"], "the paused jobs are counted", paused)
	for _, k := range status.Keys {
		o.require(k.Paused == paused[k.Key], "each tenant's paused jobs are counted", k.Key, paused)
	}
	doubtful := 0
	for _, t := range o.q.tenants {
		o.require(t.spare.Doubtful() <= t.inFlight(), "only running jobs are doubtful", t.key)
		doubtful += t.spare.Doubtful()
		for _, s := range t.shares {
			o.require(!t.busy || s.startsSlowly == (o.q.slowStarts(s) == 0), "a second review would change no hold", t.key, s.level)
		}
	}
	o.require(doubtful == o.q.spare.rule.Doubtful(), "the doubtful jobs add up", doubtful)
	o.require(status.Levels[0].Runnable+status.Levels[1].Runnable == 0 || o.q.KeepsSlots(), "a job that cannot start is not runnable", status.Held)
	for _, m := range o.messages {
		if !o.q.Ready(o.now, m.Seq) {
			continue
		}
		key := AddressOf(&o.q.def, m.Line).Key
		ofJob := o.q.HeldBackOf(o.now, m)
		o.require(ofJob != nil, "a job names its reason", m.Seq)
		ofTenant := o.q.Profile(o.now, key).Held
		for _, h := range slices.Concat(ofTenant, []Held{*ofJob}) {
			o.require(o.isTrue(h, key), "a named reason is true", m.Seq, h.Says)
		}
		names := func(h Held) bool {
			return slices.ContainsFunc(ofTenant, func(own Held) bool { return own.Because == h.Because && own.Kind == h.Kind })
		}
		o.require(names(*ofJob) || names(Held{Because: ofJob.Also}), "a tenant names the reason of its job", m.Seq, ofJob.Says)
		o.require(o.isPausedByName(key) || slices.ContainsFunc(status.Held, func(h Held) bool { return (h.Key == nil || *h.Key == key) && names(h) }),
			"the queue names a reason of each tenant", m.Seq, ofJob.Says)
	}
}

// isTrue reports whether the settings and the model's own records bear out a reason that the tenant's job or profile names.
func (o *holdsModel) isTrue(h Held, key string) bool {
	def, plan, all, own := &o.q.def, o.q.def.Plans[config.DefaultPlan], len(o.running), 0
	for _, job := range o.running {
		if job.Key == key {
			own++
		}
	}
	ofQueue, ofTenant := h.Key == nil, h.Key != nil
	switch h.Because {
	case HeldByPause:
		return o.isPausedByName(key) || h.Kind != "" && o.controls.PausedKinds != nil
	case HeldByOrder:
		return def.OrderedKeys || def.SingleActiveConsumer
	case api.HeldByInFlight:
		return ofQueue && def.Limits.InFlight > 0 && all >= def.Limits.InFlight || ofTenant && own >= h.Limit && (h.Limit == plan.InFlight || def.OrderedKeys)
	case api.HeldByHeadroom:
		return def.Limits.Headroom > 0 && all >= def.Limits.InFlight-def.Limits.Headroom
	case api.HeldByRate:
		return h.Until.After(o.now) && (ofQueue && def.Limits.Rate.Starts > 0 || ofTenant && plan.Rate.Starts > 0)
	case api.HeldByCostRate:
		return h.Until.After(o.now) && (ofQueue && def.Limits.CostRate.Cost > 0 || ofTenant && plan.CostRate.Cost > 0)
	case api.HeldBySnooze:
		return h.Until.After(o.now)
	case api.HeldByLock:
		return o.locked
	case api.HeldByIsolation:
		return o.crashes
	case api.HeldByStorage:
		return ofQueue && def.Storage.JournalBytes > 0 || ofTenant && def.FairShare.Storage && o.q.storage.tenants[key].holdsStarts()
	case api.HeldBySlowStart:
		slots := max(o.fleet.Slots, all)
		return def.FairShare.SlowStart && !o.fleet.Unknown && slots >= 2 && own >= h.Limit && h.Limit >= 1 && h.Limit <= (slots+1)/2
	case api.HeldBySpareSlots:
		slots := max(o.fleet.Slots, all)
		return def.FairShare.SpareSlots && !o.fleet.Unknown && slots >= 4 && own >= spare.Few(slots) && slots-all <= h.Limit+def.Limits.Headroom
	}
	return false
}

func (o *holdsModel) drainAll() {
	o.controls, o.reports, o.deadHaveRoom = api.QueueControls{}, nil, true
	o.log("all pauses end, and there is room")
	for range 1000 {
		o.ack(takeAndReset(&o.running))
		o.now = o.now.Add(time.Second)
		o.inform()
		o.q.Chores(o.now)
		o.q.OfferRoom(o.now, StepRoom{200, 200})
		if o.q.state.Finished.Floor() > o.last {
			return
		}
		o.pull()
	}
	o.trace = slices.Compact(o.trace)
	o.require(false, "everything drains", o.q.state.Finished.Floor(), o.q.HeldBack(o.now, 9))
}
