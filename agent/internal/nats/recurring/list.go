package recurring

import (
	"context"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/internal/core/timetable"
)

const (
	// pageOverlap is how far two pages of subjects overlap, because subjects move up when earlier ones are deleted.
	pageOverlap = 1000
	// concurrentReads bounds the reads of one list.
	concurrentReads = 16
)

// Compare orders schedules by tenant, and then by name.
func Compare(a, b timetable.Ref) int {
	if a.Key != b.Key {
		return strings.Compare(a.Key, b.Key)
	}
	return strings.Compare(a.Name, b.Name)
}

// Refs returns the first most schedules behind after, in the order of [Compare]. A nil key means all tenants, and the zero Ref is
// before all schedules. It needs memory for twice as many as it returns.
func (s *Store) Refs(ctx context.Context, key *string, after timetable.Ref, maxRefs int) (refs []timetable.Ref, err error) {
	if _, used := s.Summary(); !used { // an identity of an older release may not ask, and then has none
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
		if !ok || Compare(ref, after) <= 0 {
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

// firstSorted sorts refs, and returns the first most different ones.
func firstSorted(refs []timetable.Ref, maxRefs int) []timetable.Ref {
	slices.SortFunc(refs, Compare)
	refs = slices.Compact(refs)
	return refs[:min(len(refs), maxRefs)]
}

// Describe returns schedules without their payloads, in the order of refs. Those that do not exist are nil.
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
