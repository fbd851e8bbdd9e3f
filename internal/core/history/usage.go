package history

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/jobindex"
)

// SizesHeader lists the bytes of each entry of a batch, separated by spaces. Only queues with fair_share.storage write it.
const SizesHeader = "Fairlead-Sizes"

// SizesOf returns the value of [SizesHeader] for the body of a batch.
func SizesOf(body []byte) string {
	var text []byte
	for line := range bytes.Lines(body) {
		text = append(strconv.AppendInt(text, int64(len(line)), 10), ' ')
	}
	return string(bytes.TrimSpace(text))
}

// Sized is a batch's summaries, with what they take in the stream.
type Sized struct {
	Contents
	Bytes int64  // of the whole message
	Sizes string // the value of [SizesHeader]; if it is empty, the entries count as equally large
}

// Usage counts what each tenant holds of a history, and decides which entries a trim saves. Tenants share the batches, and
// a stream can drop only whole ones. So before a trim, the entries of small tenants are written again. The zero value is
// empty.
type Usage struct {
	total   api.Amount  // Count is the number of ended jobs
	entries []usedEntry // the oldest first
	tenants map[jobindex.Group]api.Amount

	smallBelow float64 // a tenant that holds less than this part of the limit is small
	staleAfter int     // the number of further entries after which smallBelow is worked out again
}

type usedEntry struct {
	pos    uint64
	tenant jobindex.Group
	bytes  int32
}

// nobody holds the entries about attempts, which name no tenant. They are never saved.
const nobody jobindex.Group = 0

func tenantOf(key string) jobindex.Group { return jobindex.GroupOf(key, 1) }

func (e usedEntry) amount() api.Amount {
	if e.tenant == nobody {
		return api.Amount{Bytes: int64(e.bytes)}
	}
	return api.Amount{Count: 1, Bytes: int64(e.bytes)}
}

func sum(a, b api.Amount, sign int64) api.Amount {
	return api.Amount{Count: a.Count + sign*b.Count, Bytes: a.Bytes + sign*b.Bytes}
}

func (u *Usage) count(e usedEntry, sign int64) {
	u.total, u.tenants[e.tenant] = sum(u.total, e.amount(), sign), sum(u.tenants[e.tenant], e.amount(), sign)
	if u.tenants[e.tenant] == (api.Amount{}) {
		delete(u.tenants, e.tenant)
	}
}

// Add counts the batch with the given stream sequence. Batches must be added in ascending order.
func (u *Usage) Add(batch uint64, b Sized) {
	if u.tenants == nil {
		u.tenants = map[jobindex.Group]api.Amount{}
	}
	sizes, overhead := make([]int64, len(b.Summaries)), b.Bytes
	if listed := strings.Fields(b.Sizes); len(listed) == len(sizes) {
		for i := range sizes {
			sizes[i], _ = strconv.ParseInt(listed[i], 10, 32)
			overhead -= sizes[i]
		}
	}
	for i, s := range b.Summaries {
		e := usedEntry{pos: Position(batch, i), bytes: int32(sizes[i] + overhead/int64(len(sizes)))}
		if s.End != "" {
			e.tenant = tenantOf(s.Key)
		}
		u.count(e, 1)
		u.append(e)
	}
}

// append lists an entry. It merges small entries about attempts, because jobs can fail any number of times.
func (u *Usage) append(e usedEntry) {
	const maxMerged = 32 << 10
	u.staleAfter--
	if last := len(u.entries) - 1; last >= 0 && e.tenant == nobody && u.entries[last].tenant == nobody && u.entries[last].bytes < maxMerged {
		u.entries[last].pos, u.entries[last].bytes = e.pos, u.entries[last].bytes+e.bytes
		return
	}
	u.entries = append(u.entries, e)
}

// DropBelow forgets the batches before the given stream sequence.
func (u *Usage) DropBelow(batch uint64) {
	for len(u.entries) > 0 && BatchOf(u.entries[0].pos) < batch {
		u.count(u.entries[0], -1)
		u.entries = u.entries[1:]
	}
}

// Of returns what one tenant holds, and what all do.
func (u *Usage) Of(key string) (held, total api.Amount) { return u.tenants[tenantOf(key)], u.total }

// part returns the larger of the fractions that an amount takes of the two limits.
func part(a, limit api.Amount) (most float64) {
	if limit.Bytes > 0 {
		most = float64(a.Bytes) / float64(limit.Bytes)
	}
	return max(most, float64(a.Count)/float64(limit.Count))
}

// Fullness returns the fraction of the limit that the history would take with the given further bytes. limit.Count must
// be positive.
func (u *Usage) Fullness(limit api.Amount, more int64) float64 {
	return part(sum(u.total, api.Amount{Bytes: more}, 1), limit)
}

// updateSmall chooses the small tenants. They are the smallest ones that together hold a third of the limit. Further ones
// join them up to 0.6, if they hold clearly less than the largest tenant.
func (u *Usage) updateSmall(limit api.Amount) {
	const always, together, margin = 1.0 / 3, 0.6, 0.75
	parts := make([]float64, 0, len(u.tenants))
	for tenant, held := range u.tenants { // sorted below
		if tenant != nobody {
			parts = append(parts, part(held, limit))
		}
	}
	slices.Sort(parts)
	u.smallBelow, u.staleAfter = together, len(parts)/4+1
	total := 0.0
	for _, p := range parts {
		if total += p; total > together || total > always && p >= margin*parts[len(parts)-1] {
			u.smallBelow = p
			return
		}
	}
}

// IsSmall reports whether a trim would save the tenant's entries.
func (u *Usage) IsSmall(key string, limit api.Amount) bool { return u.isSmall(tenantOf(key), limit) }

func (u *Usage) isSmall(tenant jobindex.Group, limit api.Amount) bool {
	if u.staleAfter <= 0 {
		u.updateSmall(limit)
	}
	return part(u.tenants[tenant], limit) < u.smallBelow
}

// Trim is a plan to shorten a history: write the entries at the positions in Save again, and then delete the batches
// before the sequence Below.
type Trim struct {
	Below uint64 // 0 if the history is empty
	Save  []uint64
}

// NextTrim returns a plan for the oldest batches. They take about 1/32 of the limit, but at most 2 MiB or 256 jobs, so
// that one trim is quick.
func (u *Usage) NextTrim(limit api.Amount) (t Trim) {
	var covered api.Amount
	for _, e := range u.entries {
		if BatchOf(e.pos) >= t.Below && (part(covered, limit) >= 1.0/32 || covered.Bytes >= 2<<20 || covered.Count >= 256) {
			break
		}
		t.Below, covered = BatchOf(e.pos)+1, sum(covered, e.amount(), 1)
		if e.tenant != nobody && u.isSmall(e.tenant, limit) {
			t.Save = append(t.Save, e.pos)
		}
	}
	return t
}
