package recurring

import (
	"context"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/core/timetable"
)

const (
	// pageOverlap is the number of subjects by which consecutive pages of a subject listing overlap. Without an
	// overlap, deleting earlier subjects would shift later ones out of the next page.
	pageOverlap = 1000
	// concurrentReads limits the parallel reads of one call of Describe.
	concurrentReads = 16
)

// Compare orders schedules by tenant, and then by name.
func Compare(a, b timetable.Ref) int {
	if a.Key != b.Key {
		return strings.Compare(a.Key, b.Key)
	}
	return strings.Compare(a.Name, b.Name)
}

// Refs returns the tenants and names of up to maxRefs schedules, in the order of [Compare]. It starts after the given
// cursor, or at the beginning if the cursor is zero. The key argument selects one tenant, and nil selects all tenants.
// Refs needs memory for twice maxRefs entries.
func (s *Store) Refs(ctx context.Context, key *string, after timetable.Ref, maxRefs int) ([]timetable.Ref, error) {
	return s.Matching(ctx, key, func(ref timetable.Ref) bool { return Compare(ref, after) > 0 }, maxRefs)
}

// Matching is like [Store.Refs], but returns the first schedules that match.
func (s *Store) Matching(ctx context.Context, key *string, matches func(timetable.Ref) bool, maxRefs int) (refs []timetable.Ref, err error) {
	// A NATS user may lack the permission to ask. The queue then has no schedules in the stream.
	if _, used := s.Summary(); !used {
		if info, err := s.info(ctx); info == nil {
			return nil, err
		}
	}
	prefix := s.prefix()
	filter := prefix + ">"
	if key != nil {
		if filter, err = s.filter(*key); err != nil {
			return nil, err
		}
	}
	visit := func(subject string) {
		ref, ok := parseSubjectSuffix(strings.TrimPrefix(subject, prefix))
		if !ok || !matches(ref) {
			return
		}
		refs = append(refs, ref)
		if len(refs) >= 2*maxRefs {
			refs = firstSorted(refs, maxRefs)
		}
	}
	for offset := 0; ; {
		limit, total, err := s.Wire.VisitPage(ctx, s.stream(), filter, offset, visit)
		if err != nil {
			return nil, s.ignoreUnusedStream(err)
		}
		if limit <= pageOverlap || offset+limit >= total {
			return firstSorted(refs, maxRefs), nil
		}
		offset += limit - pageOverlap
	}
}

// firstSorted sorts refs in place, removes duplicates, and returns at most the first maxRefs entries.
func firstSorted(refs []timetable.Ref, maxRefs int) []timetable.Ref {
	slices.SortFunc(refs, Compare)
	refs = slices.Compact(refs)
	return refs[:min(len(refs), maxRefs)]
}

// Describe reads the given schedules, and returns them in the same order, without their payloads. The result has nil
// for each schedule that does not exist.
func (s *Store) Describe(ctx context.Context, refs []timetable.Ref) ([]*Schedule, error) {
	list := make([]*Schedule, len(refs))
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(concurrentReads)
	for i, ref := range refs {
		reads.Go(func() (err error) {
			if list[i], err = s.Get(ctx, ref); list[i] != nil {
				list[i].Data = nil
			}
			return err
		})
	}
	return list, reads.Wait()
}
