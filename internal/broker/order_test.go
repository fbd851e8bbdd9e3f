package broker

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/ids"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// batch publishes like the lines of a batch, and returns the receipts.
func (r *rig) batch(lines []Publication) []Receipt {
	r.t.Helper()
	receipts := make([]Receipt, len(lines))
	var all sync.WaitGroup
	for i, p := range lines {
		all.Add(1)
		r.PublishAsync(&r.q, p, func(receipt Receipt, err error) {
			if err != nil {
				r.t.Errorf("line %d: %v", i, err)
			}
			receipts[i] = receipt
			r.noteStored(receipt.Seq)
			all.Done()
		})
	}
	all.Wait()
	return receipts
}

func inOrder(receipts []Receipt) bool {
	return slices.IsSortedFunc(receipts, func(a, b Receipt) int { return cmp.Compare(a.Seq, b.Seq) })
}

func TestTheLinesOfABatchAreStoredInOrder(t *testing.T) {
	kinds := map[string]Publication{"replace": {Replace: true}, "unfinished": {Dedup: api.DedupUnfinished}}
	for name, special := range kinds {
		for _, ordered := range []bool{true, false} {
			t.Run(fmt.Sprint(name, " ordered=", ordered), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					r := newRig(t, func(q *config.Queue) { q.OrderedKeys = ordered })
					lines := make([]Publication, 60)
					for i := range lines {
						if i == 0 || i >= 20 && i%4 != 0 {
							lines[i] = special
							lines[i].ID = fmt.Sprint("job-", i)
						}
						lines[i].Key = "acme"
					}
					if receipts := r.batch(lines); !inOrder(receipts) {
						t.Errorf("stored as %+v", receipts)
					}
					if !ordered || !special.Replace {
						return
					}
					if receipts := r.batch(lines); !inOrder(receipts) { // now each version needs a second write
						t.Errorf("stored again as %+v", receipts)
					}
				})
			})
		}
	}
}

// Each agent reserves the id that the other one's first line needs.
func TestOppositeBatchesOfUniqueJobsDoNotDeadlock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newRig(t, nil)
		b := a.another()
		b.Lead = a.Lead
		lines := make([]Publication, 8)
		for i := range lines {
			lines[i] = Publication{Key: "acme", ID: fmt.Sprint(i), Dedup: api.DedupUnfinished}
		}
		reversed := slices.Clone(lines)
		slices.Reverse(reversed)
		began := time.Now()
		var both sync.WaitGroup
		both.Go(func() { a.batch(lines) })
		both.Go(func() { b.batch(reversed) })
		both.Wait()
		if n, took := a.stored(), time.Since(began); n != uint64(len(lines)) || took >= ids.ReservedFor {
			t.Errorf("%d jobs after %v, want one for each id before a reservation ends by itself", n, took)
		}
	})
}

func TestJobsWithTheSameTimeEnterInTheOrderOfPublishing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.mover()
		lines, at := make([]Publication, 300), time.Now().Add(time.Minute)
		for i := range lines {
			lines[i] = Publication{Key: "acme", At: at, Data: fmt.Appendf(nil, "%03d", i)}
			if i%3 == 0 {
				lines[i].ID = fmt.Sprint(i)
			}
		}
		r.batch(lines)
		time.Sleep(time.Until(at) + 5*time.Second)
		if got := r.takeRemaining(); len(got) != len(lines) || !slices.IsSorted(got) {
			t.Errorf("they came as %v", got)
		}
	})
}

func TestJobsOfSeveralAgentsWithTheSameTimeKeepTheirOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.mover()
		at := time.Now().Add(time.Minute)
		due, _, _ := strings.Cut(names.NewHandle(at), "-")
		const jobs = 100
		for i := range jobs {
			process := []string{"7fffff", "000000", "3abcde"}[i%3]
			subject := fmt.Sprintf(".p1.acme.%s-%s%06x", due, process, i)
			m := &nats.Msg{Subject: "fl.delay.orders.at" + subject, Data: fmt.Appendf(nil, "%03d", i), Header: nats.Header{
				headers.MsgID: {subject}, "Nats-Schedule-Target": {"fl.delay.orders.due" + subject}, "Nats-Schedule": {"@at " + at.UTC().Format(time.RFC3339Nano)},
			}}
			if _, err := wire.Await(testContext(t), func(done func(wire.PubAck, error)) { r.Delays.Write(r.q, m, at, done) }); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Until(at) + 5*time.Second)
		if got := r.takeRemaining(); len(got) != jobs || !slices.IsSorted(got) {
			t.Errorf("they came as %v", got)
		}
	})
}

func TestAVersionTakesThePlaceOfADelayedJobAtTheLimit(t *testing.T) {
	for _, age := range []time.Duration{time.Second, 10 * time.Minute} {
		for _, firstReplaces := range []bool{true, false} {
			bubble.Test(t, func(t *testing.T) {
				r := newRig(t, func(q *config.Queue) { q.Limits.MaxDelayedPerKey = 1 })
				r.delayed(time.Hour, Publication{Level: 1, Key: "acme", ID: "doc", Replace: firstReplaces})
				time.Sleep(age)
				r.publishReplacement("new", time.Hour, 0)
				_, err := r.Publish(testContext(t), r.q, Publication{Key: "acme", ID: "other", Replace: true, At: time.Now().Add(time.Hour)})
				if n := r.leftDelayed(); n != 1 || !errors.Is(err, wire.ErrQueueFull) {
					t.Errorf("after %v: %d delayed jobs, and another id got %v; want one, and a refusal", age, n, err)
				}
			})
		}
	}
}

func TestFinishedJobsWithIDsGoAlthoughLeadersKeepChanging(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		const terms, term = 12, 30 * time.Second
		for i := range terms {
			seat := r.join(r.Boot())
			r.seat = func() *member { return seat }
			r.batch([]Publication{{Key: "acme", ID: fmt.Sprint(i)}})
			r.finish()
			time.Sleep(term)
			seat.Close()
		}
		inWindow := uint64(r.q.DedupWindow / term)
		if n := r.stored(); n < inWindow-1 || n > inWindow+1 {
			t.Errorf("%d messages are stored, want the %d of the last dedup window", n, inWindow)
		}
	})
}
