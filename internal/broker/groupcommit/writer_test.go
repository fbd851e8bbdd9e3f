package groupcommit

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

const (
	fastDisk = 200 * time.Microsecond
	slowDisk = 7 * time.Millisecond
)

type outcome struct {
	id      string
	answers int
	ack     wire.PubAck
	err     error
	after   time.Duration
	staged  bool // at the server, when it was answered
}

// A publisher keeps a number of writes under way, until it has sent them all.
type publisher struct {
	*server
	writer *Writer
	terms  WriteOptions
	made   func(i int) *nats.Msg
}

func publisherAt(s *server) *publisher {
	return &publisher{server: s, writer: New(s), terms: WriteOptions{Window: 2 * time.Minute}, made: func(i int) *nats.Msg { return message("a", fmt.Sprint(i), 200) }}
}

func message(subject, id string, size int) *nats.Msg {
	return &nats.Msg{Subject: subject, Header: nats.Header{"Nats-Msg-Id": {id}}, Data: make([]byte, size)}
}

// publish sends the messages from first up to end. As a batch does, it begins with at most 64 under way, and widens that to width: at once
// while the writer is grouping, and otherwise step by step.
func (p *publisher) publish(first, end, width int) []*outcome {
	outcomes := p.start(first, end, width)
	p.run()
	return *outcomes
}

// start begins what publish does. The outcomes are complete once the server has run.
func (p *publisher) start(first, end, width int) *[]*outcome {
	var outcomes []*outcome
	open, room := 0, min(width, 64)
	var more func()
	more = func() {
		for ; first < end && (open < room || open < width && p.writer.Grouping()); first++ {
			m, began := p.made(first), p.now
			o := &outcome{id: idOf(m)}
			outcomes, open = append(outcomes, o), open+1
			p.writer.Store(m, p.terms, func(ack wire.PubAck, err error) {
				o.answers++
				o.ack, o.err, o.after = ack, err, p.now.Sub(began)
				o.staged = p.stages(o.id)
				open--
				if err == nil && !ack.Duplicate && (o.after < wire.AnswerWait/4 || ack.Count > 0) {
					room = min(room+1, width)
				}
				p.After(0, more)
			})
		}
	}
	more()
	return &outcomes
}

// checkOutcomes holds outcomes against the package's guarantees.
func (s *server) checkOutcomes(t *testing.T, outcomes []*outcome) {
	t.Helper()
	if len(s.seqOf) != len(s.stored) {
		t.Fatalf("%d messages have %d ids", len(s.stored), len(s.seqOf))
	}
	var last uint64
	seen := map[string]bool{}
	for i, o := range outcomes {
		seq, first := s.seqOf[o.id], !seen[o.id]
		seen[o.id] = true
		switch {
		case o.answers != 1:
			t.Fatalf("write %d got %d answers", i, o.answers)
		case errors.Is(o.err, wire.ErrOutcomeUnknown):
		case first && o.staged:
			t.Fatalf("write %d was answered (%v) while a restart would have added it", i, o.err)
		case o.err != nil && first && seq > 0 && !slices.ContainsFunc(outcomes[i+1:], func(x *outcome) bool { return x.id == o.id }):
			t.Fatalf("write %d was refused (%v), and is stored", i, o.err)
		case o.err != nil:
		case o.ack.Sequence != seq:
			t.Fatalf("write %d was confirmed as %d, and is %d", i, o.ack.Sequence, seq)
		case first && seq > uint64(s.synced):
			t.Fatalf("write %d was confirmed, and is not on the disk", i)
		case first && o.ack.Duplicate && !o.ack.Repeated:
			t.Fatalf("write %d is called a duplicate of another one", i)
		case !o.ack.Duplicate && seq <= last:
			t.Fatalf("write %d is stored as %d, before an earlier one at %d", i, seq, last)
		case !o.ack.Duplicate:
			last = seq
		}
	}
	for _, group := range s.groups {
		bytes := 0
		for _, m := range group {
			bytes += wire.Size(m)
			if !s.FitsGroup(m) || s.oneSubject && m.Subject != group[0].Subject {
				t.Fatalf("a message of %d bytes on %s is in a group with one on %s", len(m.Data), m.Subject, group[0].Subject)
			}
		}
		if len(group) > 1000 || bytes > groupBytes {
			t.Fatalf("a group has %d messages and %d bytes", len(group), bytes)
		}
	}
}

func failed(outcomes []*outcome) (n int) {
	for _, o := range outcomes {
		if o.err != nil {
			n++
		}
	}
	return n
}

func TestGuaranteesUnderDuplicatesLimitsAndSilence(t *testing.T) {
	groups, opened, broken := 0, 0, 0
	seeds := longtest.Size(60, 240)
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			s := newServer(seed, []time.Duration{0, fastDisk, slowDisk}[seed%3])
			r, p := s.random, publisherAt(s)
			s.oneSubject, s.silence = r.IntN(4) == 0, []float64{0, 0, 0.1}[r.IntN(3)]
			s.most, s.room = max(r.IntN(6000)-4000, 0), max(r.IntN(4000)-2000, 0)
			repeats, run := []float64{0, 0.002, 0.05}[r.IntN(3)], 1+r.IntN(300)
			p.made = func(i int) *nats.Msg {
				id, size := i, 200
				if r.Float64() < repeats {
					id = r.IntN(i + 1)
				}
				if r.IntN(300) == 0 {
					size = r.IntN(200 << 10)
				}
				return message(fmt.Sprint(i/run%3), fmt.Sprint(id), size)
			}
			p.terms.More = seed/3%2 == 1 // often wrongly: the timer must then end the burst
			outcomes := p.publish(0, 2000, []int{1, 8, 64, 1024, 3000}[r.IntN(5)])
			s.checkOutcomes(t, outcomes)
			if s.most == 0 && s.room == 0 && failed(outcomes) > 0 {
				t.Errorf("%d writes failed without a limit", failed(outcomes))
			}
			if len(s.staged) > 0 && !s.full() {
				t.Errorf("%d broken groups were never abandoned", len(s.staged))
			}
			if len(s.open) > 0 && !s.full() {
				t.Errorf("%d groups were left open", len(s.open))
			}
			if s.sync == 0 && len(s.groups) > 0 {
				t.Errorf("%d groups went to a server that does not sync", len(s.groups))
			}
			groups, opened, broken = groups+len(s.groups), opened+s.openings, broken+s.broken
		})
	}
	if groups < 1000*seeds/240 || opened < 100*seeds/240 || broken < 10*seeds/240 {
		t.Errorf("the runs had only %d groups, of which %d were opened early and %d broke", groups, opened, broken)
	}
}

func TestWritesShareSyncs(t *testing.T) {
	for _, x := range []struct {
		sync        time.Duration
		width, most int
	}{
		{fastDisk, 1024, 200}, {slowDisk, 1024, 200}, {slowDisk, 64, 1500}, {slowDisk, 12, 6100},
	} {
		p := publisherAt(newServer(1, x.sync))
		p.checkOutcomes(t, p.publish(0, 10_000, x.width))
		if len(p.stored) != 10_000 || p.syncs > x.most {
			t.Errorf("%v, %d under way: %d syncs for %d messages, want at most %d for 10000", x.sync, x.width, p.syncs, len(p.stored), x.most)
		}
	}
}

func TestAFewWritesAreNeitherHeldNorMeasured(t *testing.T) {
	p := publisherAt(newServer(1, 0))
	for i, o := range p.publish(0, 1000, busyWrites) {
		if o.after > trip+busyWrites*perItem {
			t.Fatalf("write %d took %v", i, o.after)
		}
	}
	if p.measures > 0 {
		t.Errorf("%d measurements", p.measures)
	}
}

func TestWritesThatNeverFillASampleAreRarelyHeld(t *testing.T) {
	p, held := publisherAt(newServer(1, 0)), 0
	for _, o := range p.publish(0, 100_000, busyWrites+1) {
		if o.after >= sampleWait {
			held++
		}
	}
	if held == 0 || held > 10*(busyWrites+1) {
		t.Errorf("%d writes were held", held)
	}
}

func TestARefusedGroupDoesNotFloodASlowDisk(t *testing.T) {
	p := publisherAt(newServer(1, slowDisk))
	p.made = func(i int) *nats.Msg {
		if i > 5000 && i%7 == 0 {
			i = 0
		}
		return message("a", fmt.Sprint(i), 200)
	}
	outcomes := p.publish(0, 10_000, 1024)
	p.checkOutcomes(t, outcomes)
	if failed(outcomes) > 0 || p.slowest > wire.AnswerWait/2 {
		t.Errorf("%d writes failed, and the server took up to %v", failed(outcomes), p.slowest)
	}
}

func TestOneDuplicateCostsFewSyncs(t *testing.T) {
	p := publisherAt(newServer(1, slowDisk))
	p.made = func(i int) *nats.Msg { return message("a", fmt.Sprint(i%5000), 200) }
	p.checkOutcomes(t, p.publish(0, 5001, 1024))
	if p.syncs > 250 {
		t.Errorf("%d syncs", p.syncs)
	}
}

func TestWritesDoNotQueueUpAtAFrozenServer(t *testing.T) {
	p := publisherAt(newServer(1, slowDisk))
	p.publish(0, 3000, 1024)
	p.frozen = true
	began, kinds := p.now, map[bool]int{}
	for i := range 3000 {
		p.writer.Store(p.made(3000+i), p.terms, func(_ wire.PubAck, err error) {
			if !errors.Is(err, wire.ErrOutcomeUnknown) && !errors.Is(err, wire.ErrUnavailable) {
				t.Errorf("write %d: %v", i, err)
			}
			kinds[errors.Is(err, wire.ErrOutcomeUnknown)]++
		})
	}
	p.run()
	if took := p.now.Sub(began); took > 4*wire.AnswerWait || kinds[true] == 0 || kinds[true]+kinds[false] != 3000 {
		t.Errorf("after %v, %d are unknown and %d were not sent", took, kinds[true], kinds[false])
	}
}

func TestAGroupIsNotRepeatedOnceItsIDsMayBeForgotten(t *testing.T) {
	p := publisherAt(newServer(1, slowDisk))
	p.publish(0, 3000, 1024)
	p.terms.Window, p.silence, p.groups = wire.AnswerWait, 1, nil
	outcomes := p.publish(3000, 3064, 64)
	for _, m := range p.groups[0] {
		o := outcomes[slices.IndexFunc(outcomes, func(o *outcome) bool { return o.id == idOf(m) })]
		if p.seqOf[o.id] > 0 || !errors.Is(o.err, wire.ErrOutcomeUnknown) {
			t.Fatalf("write %s is stored as %d, and was answered with %v", o.id, p.seqOf[o.id], o.err)
		}
	}
}

func TestAChangeOfTheDiskIsNoticed(t *testing.T) {
	p := publisherAt(newServer(1, 0))
	for i, sync := range []time.Duration{0, fastDisk, 0} {
		p.sync, p.now = sync, p.now.Add(measureInterval)
		p.publish(4000*i, 4000*i+2000, 1024)
		p.groups = nil
		p.publish(4000*i+2000, 4000*i+4000, 1024)
		if grouped := len(p.groups) > 0; grouped != (sync > 0) {
			t.Errorf("syncs of %v: %d groups", sync, len(p.groups))
		}
	}
}

func TestSyncOf(t *testing.T) {
	for name, x := range map[string]struct {
		gaps []time.Duration // in µs
		size int
		want time.Duration
	}{
		"a sync each":          {[]time.Duration{300, 202, 9000}, 200, 200},
		"none, on a busy host": {[]time.Duration{4000, 12, 9000}, 200, 0},
		"large messages":       {[]time.Duration{700, 800, 900}, 100_000, 0},
		"a clock set back":     {[]time.Duration{300, -60e6, 300}, 200, 0},
	} {
		times := []time.Time{time.Unix(1e9, 0)}
		for i, gap := range x.gaps {
			times = append(times, times[i].Add(gap*time.Microsecond))
		}
		if got := EstimateSyncTime(times, x.size); got != x.want*time.Microsecond {
			t.Errorf("%s: %v, want %v", name, got, x.want*time.Microsecond)
		}
	}
}

// A refusing stream answers on the caller's goroutine, as the wire does without a connection.
type refusing struct{ *server }

func (refusing) Store(_ *nats.Msg, _ time.Duration, done func(wire.PubAck, error)) {
	done(wire.PubAck{}, wire.ErrUnavailable)
}
func (refusing) WriteGroup(_ string, _ []*nats.Msg, done func(uint64, error)) {
	done(0, wire.ErrUnavailable)
}
func (refusing) OpenGroup(_ string, _ *nats.Msg, done func(error)) { done(wire.ErrUnavailable) }
func (refusing) Now() time.Time                                    { return time.Now() }
func (refusing) After(d time.Duration, f func())                   { time.AfterFunc(d, f) }

func TestAnswersOnTheCallersGoroutine(t *testing.T) {
	w := New(refusing{newServer(1, 0)})
	w.finishMeasurement(Disk{Sync: slowDisk}, nil)
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for i := range 1000 {
				all.Add(1)
				w.Store(message("a", fmt.Sprint(i), 1), WriteOptions{}, func(_ wire.PubAck, err error) {
					if !errors.Is(err, wire.ErrUnavailable) {
						t.Errorf("write %d: %v", i, err)
					}
					all.Done()
				})
			}
		})
	}
	all.Wait()
}

func TestALimitPerKeyCountsBeforeItIsMeasured(t *testing.T) {
	p := publisherAt(newServer(1, slowDisk))
	p.made = func(i int) *nats.Msg { return message(fmt.Sprint(i/100), fmt.Sprint(i), 200) }
	p.publish(0, 3000, 1024)
	p.groups, p.oneSubject, p.terms.PerKey = nil, true, true
	p.checkOutcomes(t, p.publish(3000, 6000, 1024))
	if len(p.groups) == 0 || p.measures != 1 {
		t.Errorf("%d groups after %d measurements", len(p.groups), p.measures)
	}
}

func TestARepeatedBatchTakesFewRoundTrips(t *testing.T) {
	p := publisherAt(newServer(1, fastDisk))
	p.publish(0, 3000, 1024)
	open, most := 0, 0
	p.writer.stream = counting{p.server, &open, &most}
	for i := range 3000 {
		p.writer.Store(p.made(i), p.terms, func(wire.PubAck, error) {})
	}
	p.run()
	if most < 1000 {
		t.Errorf("at most %d duplicates were under way", most)
	}
}

type counting struct {
	*server
	open, most *int
}

func (c counting) Store(m *nats.Msg, window time.Duration, done func(wire.PubAck, error)) {
	*c.open++
	*c.most = max(*c.most, *c.open)
	c.server.Store(m, window, func(ack wire.PubAck, err error) {
		*c.open--
		done(ack, err)
	})
}
