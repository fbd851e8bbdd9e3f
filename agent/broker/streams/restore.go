package streams

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/broker/rights"
	"github.com/fairlead/fairlead/config"
)

// Restored is a stream of a backup that is about to be restored.
type Restored struct {
	// Config is the stream's configuration in the backup. [Streams.PlanRestore] changes it to what the stream gets.
	Config jetstream.StreamConfig
	// Bytes is the size of its messages, and LeastSize the lowest max_bytes under which it loses none of them.
	Bytes, LeastSize int64
	// UploadSize is set by [Streams.PlanRestore] to the max_bytes with which to restore the stream; -1 is none. If that differs from
	// Config's, the caller must update the stream: the last one at the end, and the others before it restores the last one.
	UploadSize int64

	defaultSize bool // the account requires a size, and the configuration gives none
}

// Replaced is an existing stream that a restore deletes.
type Replaced struct {
	jetstream.StreamConfig
	// Bytes is the size of its messages.
	Bytes uint64
}

// PlanRestore gives the streams of a backup the replicas, storage, sizes and windows that setup would give them, because those must suit
// this account and these servers. The next setup changes the rest.
// uploadCounts is true for a server before 2.15, which needs room for a stream's upload besides its size.
//
// It returns the reasons for which JetStream would refuse the streams, as far as it can find out. It changes nothing in NATS.
func (s *Streams) PlanRestore(ctx context.Context, cfg *config.Config, list []*Restored, replaced []Replaced, uploadCounts bool) error {
	s.Expect(cfg.Queues)
	a, err := s.fetchAccount(ctx)
	if err != nil {
		return errors.New("the limits of the NATS account cannot be read: " + err.Error())
	}
	for _, old := range replaced {
		a.release(old)
	}
	plans := s.restoredPlans(cfg)
	for _, r := range list {
		r.applyPlan(plans[r.Config.Name], cfg.Coordination.Replicas)
		if left := a.allowanceFor(r.Config); left.Limits.MaxBytesRequired && r.Config.MaxBytes <= 0 {
			r.defaultSize = true
			r.Config.Metadata = withDefaultSizeKey(r.Config.Metadata)
		}
	}
	target := &restoreTarget{Streams: s, account: a, list: list, replaced: replaced, uploadCounts: uploadCounts}
	target.chooseDefaultSizes(ctx, plans)
	problems := target.predictRefusals(ctx)
	if len(problems) == 0 {
		problems = target.chooseUploadSizes(ctx)
	}
	if len(problems) > 0 {
		return errors.New("the backup cannot be restored here: " + strings.Join(slices.Compact(problems), "; "))
	}
	return nil
}

// restoredPlans returns the plans of all streams that a configuration describes, by name.
func (s *Streams) restoredPlans(cfg *config.Config) map[string]plan {
	bucket := cfg.Coordination
	list := []plan{s.eventPlan()}
	for _, q := range cfg.Queues {
		bucket.Replicas = max(bucket.Replicas, q.Storage.Replicas)
		for _, kind := range rights.Kinds() { // a stream stays when its setting is turned off
			list = append(list, planners[kind](s, q))
		}
	}
	plans := map[string]plan{}
	for _, p := range append(list, s.bucketPlan(bucket)) {
		plans[p.name] = p
	}
	return plans
}

// applyPlan takes the settings that depend on the target from a plan. A stream without one, such as another file's queue, gets some replicas
// and keeps the rest, unless its size was a default.
func (r *Restored) applyPlan(p plan, replicas int) {
	c := &r.Config
	if c.Metadata[defaultSizeKey] != "" {
		c.MaxBytes, c.Metadata = -1, maps.Clone(c.Metadata)
		delete(c.Metadata, defaultSizeKey)
	}
	c.Replicas = max(replicas, 1)
	if p.configure != nil {
		blank := *c
		blank.Replicas, blank.Duplicates = 1, 0 // the server chooses a window unless the plan does
		if p.size.defaultBytes > 0 {            // the event stream keeps its bounds unless the file has some
			blank.MaxBytes = -1
		}
		want, _ := p.desiredConfig(blank)
		c.Replicas, c.Storage, c.MaxBytes, c.MaxAge, c.Duplicates = want.Replicas, want.Storage, want.MaxBytes, want.MaxAge, want.Duplicates
		if c.Storage == jetstream.MemoryStorage {
			c.Compression = jetstream.NoCompression
		}
	}
	if c.MaxBytes > 0 {
		c.MaxBytes = max(c.MaxBytes, r.LeastSize) // the next setup lowers it when that loses nothing
	}
}

// restoreTarget is the account and the servers onto which streams are restored, as they are once the replaced streams are deleted.
type restoreTarget struct {
	*Streams
	account      account
	list         []*Restored
	replaced     []Replaced
	uploadCounts bool
}

// chooseDefaultSizes gives each stream that needs one a default size, with room beyond its messages. If those sizes do not fit together,
// that room is halved until they do.
func (t *restoreTarget) chooseDefaultSizes(ctx context.Context, plans map[string]plan) {
	extra := map[*Restored]int64{}
	for _, r := range t.list {
		if r.defaultSize {
			p := plans[r.Config.Name]
			if p.size.defaultBytes == 0 {
				p.size.defaultBytes = journalBytes
			}
			extra[r] = t.defaultSize(p, t.account.allowanceFor(r.Config))
		}
	}
	for shrinks := len(extra) > 0; shrinks; {
		shrinks = false
		for r, headroom := range extra { // order does not matter: the sizes are independent
			r.Config.MaxBytes = max(min(r.LeastSize+headroom, t.account.allowanceFor(r.Config).perStream), r.LeastSize, 1)
			extra[r], shrinks = max(headroom/2, minDefaultBytes), shrinks || headroom > minDefaultBytes
		}
		shrinks = shrinks && len(t.chooseUploadSizes(ctx)) > 0
	}
}

// predictRefusals returns why single streams would be refused, whatever the others take.
func (t *restoreTarget) predictRefusals(ctx context.Context) (problems []string) {
	tiers := map[string][]change{}
	for _, r := range t.list {
		c, left := change{want: r.Config}, t.account.allowanceFor(r.Config)
		c.want.Sources, c.want.Placement = nil, nil // a source may not be restored yet, and a placement is dropped if nothing matches it
		c.want.MaxConsumers = -1
		if why := t.predictRefusal(ctx, c, left); why != "" {
			return []string{"stream " + r.Config.Name + ": " + why} // the others most likely have the same problem
		}
		tiers[left.tier] = append(tiers[left.tier], c)
	}
	for _, tier := range slices.Sorted(maps.Keys(tiers)) {
		problems = append(problems, checkStreamCount(t.account, tiers[tier]))
	}
	return slices.DeleteFunc(problems, func(p string) bool { return p == "" })
}

// chooseUploadSizes chooses the sizes for the uploads, and returns why the streams do not fit. It prefers the final sizes, which need no update.
func (t *restoreTarget) chooseUploadSizes(ctx context.Context) []string {
	for _, r := range t.list {
		r.UploadSize = r.Config.MaxBytes
	}
	problems := t.checkPeakUsage(ctx)
	if len(problems) == 0 || !t.uploadCounts {
		return problems
	}
	for _, r := range t.list {
		if r.Config.MaxBytes > 0 {
			r.UploadSize = -1
		}
		if t.account.allowanceFor(r.Config).Limits.MaxBytesRequired {
			r.UploadSize = max(r.LeastSize, 1)
		}
	}
	return t.checkPeakUsage(ctx)
}

// uploadOverhead is about what an upload has besides its messages.
const uploadOverhead = 16 << 10

// checkPeakUsage follows the restore stream by stream, and checks the highest demand on each tier and type of storage.
func (t *restoreTarget) checkPeakUsage(ctx context.Context) (problems []string) {
	type pool struct {
		tier    string
		storage jetstream.StorageType
	}
	poolOf := func(c jetstream.StreamConfig) pool { return pool{t.account.allowanceFor(c).tier, c.Storage} }
	var checked []pool
	for _, first := range t.list {
		p := poolOf(first.Config)
		if slices.Contains(checked, p) {
			continue
		}
		checked = append(checked, p)
		var uploaded, final, peak, stored, freed int64
		for i, r := range t.list {
			if poolOf(r.Config) != p {
				continue
			}
			if i == len(t.list)-1 {
				uploaded = final
			}
			copies := t.account.allowanceFor(r.Config).copies
			if t.uploadCounts {
				peak = max(peak, uploaded+(max(r.UploadSize, 0)+r.Bytes+uploadOverhead)*copies)
			}
			uploaded += max(r.UploadSize, r.Bytes) * copies
			final += max(r.Config.MaxBytes, r.Bytes) * copies
			stored += r.Bytes * copies
		}
		for _, old := range t.replaced {
			if old.Storage == p.storage {
				freed += max(old.MaxBytes, 0)
			}
		}
		if why := t.checkCapacity(ctx, t.account, first.Config, max(peak, final), freed); why != "" {
			problems = append(problems, why)
		} else if unused := t.account.allowanceFor(first.Config).unused; stored > unused {
			problems = append(problems, fmt.Sprintf("the messages need %d bytes of storage (%s), but other streams use so much of the NATS account "+
				"that only %d are left: delete some of their data, or raise the storage limit in NATS", stored, p.storage, unused))
		}
	}
	return problems
}
