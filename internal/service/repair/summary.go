package repair

import (
	"cmp"
	"context"
	"hash/maphash"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/selection"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
)

const (
	// maxLine is the maximum length in bytes of the error line that a summary shows for a group. Grouping uses the full
	// line.
	maxLine = 512
	// sampleKeys is the maximum number of example tenants that a summary lists for a group.
	sampleKeys = 3
)

// Summary groups the dead letters that q selects by kind and by the pattern of their error. It lists the q.Max largest groups.
func (s *Service) Summary(ctx context.Context, q api.DeadQuery) (*api.DeadSummary, error) {
	t, unsearched := newTally(q.Max), 0
	filter := deadletters.FilterOf(q)
	filter.Unsearched = func(*deadletters.Letter) { unsearched++ }
	if err := s.Broker.Dead.Each(ctx, s.Queue.Name, filter, func(d *deadletters.Letter) { t.add(&d.DeadLetter) }); err != nil {
		return nil, s.BrokerError(err)
	}
	summary := t.summary()
	summary.Unsearched = unsearched
	return summary, nil
}

// tally counts dead letters in groups. All letters in a group have the same job kind and the same error pattern.
//
// Errors often contain a name, so there can be as many groups as dead letters. To save memory, the tally keeps a
// group's text only if the summary could list the group. A summary lists only a limited number of the largest groups,
// and a tie goes to the group that was seen first. So a group that appears after the limit is reached needs its text
// only once it has two letters.
type tally struct {
	limit   int
	groups  []*group // in the order in which they were seen
	byID    map[selection.GroupID]*group
	tenants map[membership]struct{}
	seed    maphash.Seed
	matched uint64
}

// group holds the statistics of the dead letters that share a job kind and an error pattern.
type group struct {
	id          selection.GroupID
	count       uint64
	tenants     int
	first, last int64  // Unix nanoseconds
	lineHash    uint64 // hash of the first error line of the group's first letter
	varies      bool   // some letter has a different first error line
	text        *groupText
}

// groupText holds the strings that a summary shows for a group: its job kind, error line, error pattern and example
// tenants.
type groupText struct {
	kind, line, pattern string
	keys                []string
}

// membership is a pair of a group of dead letters and a tenant that has a letter in that group. It is used as the key
// of a set. The tenant is stored as the hash of its key.
type membership struct {
	group  selection.GroupID
	tenant uint64
}

func newTally(limit int) *tally {
	return &tally{limit: limit, byID: map[selection.GroupID]*group{}, tenants: map[membership]struct{}{}, seed: maphash.MakeSeed()}
}

// add counts one dead letter in its group, and creates the group if it is new.
func (t *tally) add(d *api.DeadLetter) {
	id, died := selection.GroupOf(d.Kind, d.LastError), d.DiedAt.UnixNano()
	lineHash := maphash.String(t.seed, selection.FirstLine(d.LastError))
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
		g.text = &groupText{kind: strings.Clone(d.Kind), line: strings.Clone(shorten(selection.FirstLine(d.LastError)))}
	}
	if g.varies && g.text.pattern == "" { // a group that varies has two letters, so text is set
		g.text.pattern = strings.Clone(shorten(selection.Pattern(d.LastError)))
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

// shorten truncates a line to maxLine bytes without splitting a character, and appends an ellipsis if it was truncated.
func shorten(line string) string {
	if len(line) <= maxLine {
		return line
	}
	return strings.ToValidUTF8(line[:maxLine], "") + "…"
}
