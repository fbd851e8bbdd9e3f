package follow

import (
	"math"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// catchUp is a background task that reads a range of a stream's messages, and adds them to the follower's index. The
// fields from and last hold the first and the last sequence of the range.
type catchUp[R any] struct {
	*Follower[R]
	epoch      int
	from, last uint64
}

// run reads the whole range of messages, and then reports the outcome to the event loop. If many messages remain and
// the stream allows consumers, it reads them through a consumer. Otherwise it requests each message separately.
func (c *catchUp[R]) run() {
	var err error
	var scanned time.Time
	for c.from <= c.last && err == nil {
		if c.CanScan && c.last-c.from >= minScanGap && time.Since(scanned) > scanPause {
			if from := c.from; c.scan() == nil || c.from == from {
				// Use single reads for a while. Only the stream's leader knows what a consumer on a replica has missed.
				scanned = time.Now()
			}
			continue
		}
		err = c.readPage()
	}
	c.Term.Post(func() {
		if c.epoch == c.Follower.epoch {
			c.endRound(err)
		}
	})
}

// apply adds rows to the index, in short steps on the event loop, and advances the catch-up's position. The second
// argument is the first sequence that the rows do not cover. If the index was reset or this agent no longer leads,
// apply ends the catch-up early.
func (c *catchUp[R]) apply(rows []Numbered[R], next uint64) {
	for more := true; more; {
		more = false
		reached := uint64(math.MaxUint64)
		err := c.Term.Call(func() {
			if c.epoch == c.Follower.epoch {
				more = !c.extend(rows, next)
				reached = c.next
			}
		})
		if err != nil {
			c.from = math.MaxUint64
			return
		}
		c.from = reached
	}
}

// scan reads the headers of the remaining messages through a consumer, and indexes them page by page.
func (c *catchUp[R]) scan() error {
	var rows []Numbered[R]
	flush := func() {
		if len(rows) > 0 {
			c.apply(rows, rows[len(rows)-1].Seq+1)
			rows = nil
		}
	}
	defer flush()
	from := jetstream.ConsumerConfig{DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: c.from}
	return c.Wire.ScanAtLeader(c.Term.Ctx, c.Stream, from, int(min(c.last-c.from+1, math.MaxInt32)), func(s *wire.Stored) {
		if rows = append(rows, Numbered[R]{s.Seq, s.Time, c.Parse(s)}); len(rows) == pageRows {
			flush()
		}
	})
}

// readPage reads and indexes the next page of messages, with one request for each message. It splits the page into
// ranges that are read in parallel. The next page begins where the last of these ranges stopped.
func (c *catchUp[R]) readPage() error {
	const width = pageRows / MaxConcurrentReads
	ranges := min((c.last-c.from)/width+1, MaxConcurrentReads)
	rows, nexts := make([][]Numbered[R], ranges), make([]uint64, ranges)
	var reads errgroup.Group
	for i := range ranges {
		from := c.from + i*width
		reads.Go(func() (err error) {
			rows[i], nexts[i], err = c.readRange(from, min(from+width, c.last+1))
			return err
		})
	}
	if err := reads.Wait(); err != nil {
		return err
	}
	for _, more := range rows[1:] {
		rows[0] = append(rows[0], more...)
	}
	c.apply(rows[0], nexts[ranges-1])
	return nil
}

// readRange reads the messages with sequences in [from, end), one by one. It returns their index rows, and the sequence
// at which to continue. The stream has no message between the last returned row and that sequence.
func (c *catchUp[R]) readRange(from, end uint64) (rows []Numbered[R], next uint64, err error) {
	for from < end {
		s, err := c.Wire.Read(c.Term.Ctx, c.Stream, wire.Look{Seq: from, Filter: ">"})
		if s == nil {
			return rows, c.last + 1, err
		}
		if s.Seq >= end {
			return rows, s.Seq, nil
		}
		rows = append(rows, Numbered[R]{s.Seq, s.Time, c.Parse(s)})
		from = s.Seq + 1
	}
	return rows, end, nil
}
