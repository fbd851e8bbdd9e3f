package deadletters

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/selection"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

const (
	// searchPage is how many dead letters a search lists before it reads their payloads.
	searchPage = 512
	// searchReads is how many payloads a search reads at the same time.
	searchReads = 8
)

// Filter selects dead letters. The zero value selects all.
type Filter struct {
	selection.Filter // with Contains, each letter that meets the other conditions is read
	// Unsearched is called for each such letter whose payload cannot be searched. It may be nil.
	Unsearched func(*Letter)
	// FailedUntil excludes the jobs that have failed later, unless it is zero.
	FailedUntil time.Time
	// SkipRevived excludes the dead letters with the reason [api.DeadRevived].
	SkipRevived bool
}

// FilterOf returns the [Filter] that holds the conditions of an API query.
func FilterOf(q api.DeadQuery) Filter {
	return Filter{Filter: selection.OfDead(&q)}
}

// Matches reports whether a dead letter meets all conditions except Contains.
func (f *Filter) Matches(d *Letter) bool {
	return f.SelectsLetter(&d.DeadLetter) && (!f.SkipRevived || d.Reason != api.DeadRevived) && (f.FailedUntil.IsZero() || !d.FailedAt.After(f.FailedUntil))
}

// search calls visit for each dead letter that matches a filter with a text, starting at the given position, until visit
// returns false. It ignores the letters that are stored after it has started.
func (l *Letters) search(ctx context.Context, queue string, f Filter, from uint64, visit func(*Letter) bool) error {
	text := selection.NewText(f.Contains)
	f.Contains = ""
	last, err := l.Last(ctx, queue)
	for err == nil && from <= last {
		var page []*Letter
		if page, err = l.Page(ctx, queue, f, from, searchPage); err != nil || len(page) == 0 {
			break
		}
		from = page[len(page)-1].Position + 1
		for letters := range slices.Chunk(slices.DeleteFunc(page, func(d *Letter) bool { return d.Position > last }), searchReads) {
			outcomes, err := l.searchAll(ctx, queue, letters, text)
			if err != nil {
				return err
			}
			for i, d := range letters {
				if outcomes[i] == selection.Unsearched && f.Unsearched != nil {
					f.Unsearched(d)
				}
				if outcomes[i] == selection.Present && !visit(d) {
					return nil
				}
			}
		}
	}
	return err
}

// searchAll reads and searches the payloads of the letters in parallel. A letter that is gone lacks the text.
func (l *Letters) searchAll(ctx context.Context, queue string, letters []*Letter, text selection.Text) ([]selection.Outcome, error) {
	outcomes := make([]selection.Outcome, len(letters))
	var reads errgroup.Group
	for i, listed := range letters {
		reads.Go(func() error {
			d, err := l.At(ctx, queue, listed.Position)
			if d != nil {
				outcomes[i] = headers.Search(text, d.header, d.data)
			}
			return err
		})
	}
	return outcomes, reads.Wait()
}
