package streams

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/rights"
)

// Restored describes a stream in a backup that is about to be restored.
type Restored struct {
	// Config is the stream's configuration in the backup. [Streams.PlanRestore] changes it to the configuration that
	// the restored stream will have.
	Config jetstream.StreamConfig
	// Bytes is the total size of the stream's messages. LeastSize is the lowest max_bytes at which the stream keeps
	// them all.
	Bytes, LeastSize int64
	// UploadSize is the max_bytes to use while the stream is uploaded, or -1 for no limit. [Streams.PlanRestore] sets
	// it. If it differs from Config.MaxBytes, the caller must update the stream after the upload. The caller updates
	// the last stream of the list at the end, and all others before it restores the last.
	UploadSize int64

	defaultSize bool // the account requires a size, and the configuration gives none
}

// Replaced is an existing stream that a restore deletes.
type Replaced struct {
	jetstream.StreamConfig
	// Bytes is the total size of the stream's messages.
	Bytes uint64
}

// PlanRestore adapts the configurations of a backup's streams to this account and these servers. It gives each stream
// the replicas, storage type, size, max age and duplicate window that setup would give it. The next setup updates the
// other settings. PlanRestore changes nothing in NATS.
//
// The replaced argument lists the existing streams that the restore will delete. Set uploadCounts for a server before
// 2.15, which needs storage for a stream's upload in addition to the stream's size.
//
// The error lists the reasons why JetStream would refuse the streams, as far as they can be predicted.
func (s *Streams) PlanRestore(ctx context.Context, cfg *config.Config, list []*Restored, replaced []Replaced, uploadCounts bool) error {
	written := cfg.Coordination.Replicas
	cfg, err := s.withReplicas(ctx, cfg)
	if err != nil {
		return err
	}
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
	if len(problems) == 0 {
		return nil
	}
	why := strings.Join(slices.Compact(problems), "; ")
	if cfg.Coordination.Replicas > max(written, 1) {
		why += ". " + fewerReplicasAdvice
	}
	return errors.New("the backup cannot be restored here: " + why)
}

// restoredPlans returns, by stream name, the desired configuration of every stream that a restore might need. It covers
// the event stream, the coordination bucket, and every kind of stream that the configured queues can have.
func (s *Streams) restoredPlans(cfg *config.Config) map[string]plan {
	list := []plan{s.eventPlan()}
	for _, q := range cfg.Queues {
		for _, kind := range rights.Kinds() { // a stream stays when its setting is turned off
			list = append(list, planners[kind](s, q))
		}
	}
	plans := map[string]plan{}
	for _, p := range append(list, s.bucketPlan(cfg.Coordination)) {
		plans[p.name] = p
	}
	return plans
}

// applyPlan adapts a backed-up stream to the account and servers that it is restored to. It copies the settings that
// depend on them from the plan into r.Config.
//
// The plan is zero for a stream that the configuration does not describe, such as that of a queue from another
// configuration file. Such a stream gets the given number of replicas and keeps its other settings. It loses its size
// limit only if that limit was a default.
func (r *Restored) applyPlan(p plan, replicas int) {
	c := &r.Config
	if c.Metadata[defaultSizeKey] != "" {
		c.MaxBytes, c.Metadata = -1, maps.Clone(c.Metadata)
		delete(c.Metadata, defaultSizeKey)
	}
	c.Replicas = max(replicas, 1)
	if p.configure != nil {
		blank := *c
		blank.Replicas, blank.Duplicates = 1, 0 // the server chooses the duplicate window unless the plan sets it
		if p.size.defaultBytes > 0 {            // the event stream keeps its size unless the configuration sets one
			blank.MaxBytes = -1
		}
		want, _ := p.desiredConfig(blank)
		c.Replicas, c.Storage, c.MaxBytes, c.MaxAge, c.Duplicates = want.Replicas, want.Storage, want.MaxBytes, want.MaxAge, want.Duplicates
		if c.Storage == jetstream.MemoryStorage {
			c.Compression = jetstream.NoCompression
		}
	}
	if c.MaxBytes > 0 {
		c.MaxBytes = max(c.MaxBytes, r.LeastSize) // the next setup lowers the size once that drops no messages
	}
}

// restoreTarget checks whether the streams of a backup fit into the account and servers that they are restored to. Its
// account field holds the usage that remains once the restore has deleted the streams that it replaces.
type restoreTarget struct {
	*Streams
	account      account
	list         []*Restored
	replaced     []Replaced
	uploadCounts bool
}

// chooseDefaultSizes sets max_bytes for each restored stream that needs a default size. That size is the size of the
// stream's messages plus some headroom. If the streams do not fit together, it halves the headroom until they do, or
// until the headroom is down to minDefaultBytes.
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

// predictRefusals returns the reasons, other than a lack of free storage, why JetStream would refuse the restored
// streams. It checks each stream's configuration, and then the account's limit on the number of streams.
func (t *restoreTarget) predictRefusals(ctx context.Context) (problems []string) {
	tiers := map[string][]change{}
	for _, r := range t.list {
		c, left := change{want: r.Config}, t.account.allowanceFor(r.Config)
		// A source may not be restored yet, and the restore drops a placement that no server matches.
		c.want.Sources, c.want.Placement = nil, nil
		c.want.MaxConsumers = -1
		if why := t.predictRefusal(ctx, c, left); why != "" {
			return []string{"stream " + r.Config.Name + ": " + why} // the other streams most likely have the same problem
		}
		tiers[left.tier] = append(tiers[left.tier], c)
	}
	for _, tier := range slices.Sorted(maps.Keys(tiers)) {
		problems = append(problems, checkStreamCount(t.account, tiers[tier]))
	}
	return slices.DeleteFunc(problems, func(p string) bool { return p == "" })
}

// chooseUploadSizes sets the UploadSize of each restored stream, which is the size limit that the stream has while it
// is uploaded. It first tries each stream's final size limit, because the stream then needs no update after the upload.
// If the streams do not fit, it returns the reasons.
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

// uploadOverhead is the approximate number of bytes that a stream's upload takes in addition to its messages.
const uploadOverhead = 16 << 10

// checkPeakUsage checks that there is enough storage at every moment of a restore. It simulates the restore stream by
// stream to find the peak demand, separately for each storage type and account tier (the limits for one replica count).
// It returns a message for each peak that exceeds the free capacity.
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
