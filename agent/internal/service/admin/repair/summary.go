package repair

import (
	"cmp"
	"context"
	"hash/maphash"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/deadletters"
)

const (
	// maxLine bounds the error line that a group shows, in bytes. The whole line decides what belongs to the group.
	maxLine = 512
	// sampleKeys is how many of its tenants a group names.
	sampleKeys = 3
)

// Summary groups the dead letters that q selects by kind and by the pattern of their error. It lists the q.Max largest groups.
func (s *Service) Summary(ctx context.Context, q api.DeadQuery) (*api.DeadSummary, error) {
	t := newTally(q.Max)
	err := s.Broker.Dead.Each(ctx, s.Queue.Name, deadletters.FilterOf(q), func(d *deadletters.Letter) { t.add(&d.DeadLetter) })
	if err != nil {
		return nil, s.BrokerError(err)
	}
	return t.summary(), nil
}

// tally counts dead letters by group.
//
// Errors often quote a name, so every dead letter may be a group of its own. The tally keeps a group's text only once the group can be
// listed: if it is among the first limit groups, or has a second member. A later group of one ranks behind those first groups, because
// ties go to the group that was seen first.
type tally struct {
	limit   int
	groups  []*group // in the order in which they were seen
	byID    map[deadletters.GroupID]*group
	tenants map[membership]struct{}
	seed    maphash.Seed
	matched uint64
}

// group holds the numbers of one group.
type group struct {
	id          deadletters.GroupID
	count       uint64
	tenants     int
	first, last int64  // Unix nanoseconds
	lineHash    uint64 // of the first line of its first member
	varies      bool   // another member has another first line
	text        *groupText
}

// groupText is what a listed group shows.
type groupText struct {
	kind, line, pattern string
	keys                []string
}

// membership says that a group has a dead letter of a tenant, which is known by the hash of its key.
type membership struct {
	group  deadletters.GroupID
	tenant uint64
}

func newTally(limit int) *tally {
	return &tally{limit: limit, byID: map[deadletters.GroupID]*group{}, tenants: map[membership]struct{}{}, seed: maphash.MakeSeed()}
}

func (t *tally) add(d *api.DeadLetter) {
	id, died := deadletters.GroupOf(d), d.DiedAt.UnixNano()
	lineHash := maphash.String(t.seed, deadletters.FirstLine(d.LastError))
	g := t.byID[id]
	if g == nil {
		g = &group{id: id, first: died, last: died, lineHash: lineHash}
		t.byID[id] = g
		t.groups = append(t.groups, g)
	}
	t.matched++
	g.count++
	g.varies = g.varies || lineHash != g.lineHash
	g.first, g.last = min(g.first, died), max(g.last, died)
	member := membership{id, maphash.String(t.seed, d.Key)}
	if _, seen := t.tenants[member]; !seen {
		t.tenants[member] = struct{}{}
		g.tenants++
	}
	// The strings are cloned so that they do not keep the dead letter's headers in memory.
	if g.text == nil && (g.count > 1 || len(t.groups) <= t.limit) {
		g.text = &groupText{kind: strings.Clone(d.Kind), line: strings.Clone(shorten(deadletters.FirstLine(d.LastError)))}
	}
	if g.varies && g.text.pattern == "" { // such a group has two members, and therefore its text
		g.text.pattern = strings.Clone(shorten(deadletters.Pattern(d.LastError)))
	}
	if g.text != nil && len(g.text.keys) < sampleKeys && !slices.Contains(g.text.keys, d.Key) {
		g.text.keys = append(g.text.keys, strings.Clone(d.Key))
	}
}

// summary returns the largest groups. The tally cannot be used afterwards.
func (t *tally) summary() *api.DeadSummary {
	slices.SortStableFunc(t.groups, func(a, b *group) int { return cmp.Compare(b.count, a.count) })
	summary := &api.DeadSummary{Groups: []api.DeadGroup{}, GroupsTotal: len(t.groups), Matched: t.matched}
	for _, g := range t.groups[:min(len(t.groups), t.limit)] {
		summary.Groups = append(summary.Groups, api.DeadGroup{
			ID: g.id.String(), Kind: g.text.kind, Error: g.text.line, Pattern: g.text.pattern, Count: g.count, Tenants: g.tenants, Keys: g.text.keys,
			FirstAt: time.Unix(0, g.first).UTC(), LastAt: time.Unix(0, g.last).UTC(),
		})
	}
	return summary
}

// shorten cuts a line to maxLine bytes, between two characters.
func shorten(line string) string {
	if len(line) <= maxLine {
		return line
	}
	return strings.ToValidUTF8(line[:maxLine], "") + "…"
}
