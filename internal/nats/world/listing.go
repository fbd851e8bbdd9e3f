package world

import (
	"context"
	"math"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// manySubjects is the number of subjects from which a listing takes long enough to list the upper levels first.
	manySubjects = 50_000
	// middleLevelsTimeout is how long the highest level waits for the listing of further upper levels.
	middleLevelsTimeout = 250 * time.Millisecond
	// subjectsPerPage is JetStream's limit for one page of subjects.
	subjectsPerPage = 100_000
	// Scanning one message costs about as much as sorting scanCost subjects, and as much again for each scanCostBytes.
	scanCost      = 4
	scanCostBytes = 4 << 10
)

// List counts the messages on each subject of the queue's stream, and passes the result to done.
//
// After a slow call, the next call gets a longer timeout. With a fixed timeout, retries against a slow server would
// never succeed. They would also add to its load, because the server finishes a request even after the agent has given
// up on it.
func (w *World) List(done func(*leader.Listing, error)) {
	began, pageTimeout := time.Now(), min(max(2*w.lastListDuration, readTimeout), maxPageTimeout)
	go func() {
		list, err := w.list(pageTimeout)
		w.loop.Post(func() {
			w.lastListDuration = time.Since(began)
			done(list, err)
		})
	}()
}

// list returns the stream's state and the number of messages on each subject. It blocks.
func (w *World) list(pageTimeout time.Duration) (*leader.Listing, error) {
	if w.sizeIfLarge().isCheaperToScan() {
		if list := w.listByScan(); list != nil {
			return list, nil
		}
	}
	i, err := w.describe(w.Names.Subjects(w.name), pageTimeout)
	if err != nil {
		return nil, err
	}
	list := &leader.Listing{Ends: endsOf(i), Lines: make(map[string]int, len(i.State.Subjects))}
	w.addCounts(list, i)
	return list, nil
}

func (w *World) addCounts(list *leader.Listing, i *wire.StreamInfo) {
	prefix := w.Names.SubjectPrefix(w.name)
	for subject, n := range i.State.Subjects {
		list.Lines[listedName(subject, prefix)] += int(n)
	}
}

func listedName(subject, prefix string) string {
	return strings.ToValidUTF8(strings.TrimPrefix(subject, prefix), "?")
}

// streamSize has the figures that decide how a stream is listed.
type streamSize struct {
	Messages uint64 `json:"messages"`
	Bytes    uint64 `json:"bytes"`
	Subjects uint64 `json:"num_subjects"`
}

// isCheaperToScan compares the two ways of listing. JetStream collects and sorts all subjects again for each page, so the
// cost of the pages grows with the square of the subjects.
func (s streamSize) isCheaperToScan() bool {
	return scanCost*(s.Messages+s.Bytes/scanCostBytes) < s.Subjects*(s.Subjects/subjectsPerPage+1)
}

// sizeIfLarge fetches the stream's size. It returns zeros after an error, and without asking if the stream is small.
func (w *World) sizeIfLarge() streamSize {
	var info struct {
		State streamSize `json:"state"`
	}
	if w.messages.Load() < manySubjects || w.Wire.API(context.Background(), readTimeout, "STREAM.INFO."+w.Names.Stream(w.name), struct{}{}, &info) != nil {
		return streamSize{}
	}
	return info.State
}

// listByScan counts the messages by reading their headers at the stream's leader. A read can skip a message, so it
// returns nil unless it has found exactly as many as the stream holds.
func (w *World) listByScan() *leader.Listing {
	i, err := w.describe("", readTimeout)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), listingTimeout)
	defer cancel()
	list := &leader.Listing{Ends: endsOf(i), Lines: map[string]int{}}
	prefix, missing := w.Names.SubjectPrefix(w.name), list.Messages
	err = w.Wire.ScanAtLeader(ctx, w.Names.Stream(w.name), jetstream.ConsumerConfig{}, int(min(missing, math.MaxInt)), func(s *wire.Stored) {
		if s.Seq <= list.Last && strings.HasPrefix(s.Subject, prefix) {
			list.Lines[listedName(s.Subject, prefix)]++
			missing--
		}
	})
	if err != nil || missing > 0 {
		return nil
	}
	return list
}

// ListUpper implements [leader.World].
func (w *World) ListUpper(filters [][]string, done func(*leader.Listing, int)) {
	if w.messages.Load() < manySubjects {
		done(nil, 0)
		return
	}
	go func() {
		list, levels := w.listUpper(filters)
		w.loop.Post(func() { done(list, levels) })
	}()
}

func (w *World) listUpper(filters [][]string) (list *leader.Listing, levels int) {
	if w.sizeIfLarge().Subjects < manySubjects {
		return nil, 0
	}
	i, err := w.describe("", readTimeout) // the bounds come first, so that the counts miss nothing within them
	if err != nil {
		return nil, 0
	}
	list = &leader.Listing{Ends: endsOf(i), Lines: map[string]int{}}
	if !w.addLevel(context.Background(), list, filters[0]) {
		return nil, 0
	}
	ctx, cancel := context.WithTimeout(context.Background(), middleLevelsTimeout)
	defer cancel()
	for levels = 1; levels < len(filters) && w.addLevel(ctx, list, filters[levels]); {
		levels++
	}
	return list, levels
}

// addLevel adds the counts of one level to the listing. It returns false if that fails, or would take several pages.
func (w *World) addLevel(ctx context.Context, list *leader.Listing, filters []string) bool {
	for _, filter := range filters {
		i, err := w.Wire.Info(ctx, w.Names.Stream(w.name), w.Names.SubjectPrefix(w.name)+filter, 0)
		if err != nil || i.Total > i.Limit {
			return false
		}
		w.addCounts(list, i)
	}
	return true
}
