package stepstore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func withStore(t *testing.T, f func(*testing.T, *Store, *bubble.NATS)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		server := bubble.StartNATS(t)
		nc := server.Connect()
		s := &Store{Names: names.New("fl", "FL"), Queue: "q", Reads: NewReads()}
		s.Wire = must(wire.New(nc, "", func(rights.Direction, string) rights.Permission { return rights.Permission{} }))
		defer s.Wire.Close()
		must(must(jetstream.New(nc)).CreateStream(t.Context(), jetstream.StreamConfig{Name: s.stream(), Subjects: []string{s.Names.StepPrefix("q") + ">"}}))
		f(t, s, server)
	})
}

func job(key string, seq uint64) Owner { return OwnerOf(key, seq, time.Unix(1, 0), "") }

func put(t *testing.T, s *Store, o Owner, name, value string) string {
	t.Helper()
	stored, _, err := s.Put(t.Context(), o, api.Step{Name: name, Value: []byte(value)})
	if err != nil {
		t.Fatal(err)
	}
	return string(stored.Value)
}

func text(steps []api.Step) string {
	var words []string
	for _, step := range steps {
		words = append(words, step.Name+"="+string(step.Value))
	}
	return strings.Join(words, " ")
}

func TestAJobReadsTheFirstValuesOfItsOwnStepsInOrder(t *testing.T) {
	withStore(t, func(t *testing.T, s *Store, _ *bubble.NATS) {
		own := job("a.*", 1)
		for _, other := range []Owner{job("b", 1), job("a.*", 2), OwnerOf("a.*", 1, time.Unix(2, 0), "")} {
			put(t, s, other, "z", "0")
		}
		if got := put(t, s, own, "z", "1") + put(t, s, own, "é >", "2") + put(t, s, own, "z", "3"); got != "121" {
			t.Errorf("the stored values are %s", got)
		}
		if got := text(must(s.Read(t.Context(), own))); got != "z=1 é >=2" {
			t.Errorf("read %s", got)
		}
	})
}

func TestAListReadsNoValues(t *testing.T) {
	withStore(t, func(t *testing.T, s *Store, _ *bubble.NATS) {
		const size = 100_000
		for i, want := range []string{"0=", "0= 1=", "0= 1= 2="} {
			put(t, s, job("a", 1), fmt.Sprint(i), strings.Repeat("1", size))
			if got := text(must(s.List(t.Context(), job("a", 1)))); got != want {
				t.Errorf("listed %.50s, want %s", got, want)
			}
		}
		if got := s.Wire.NC.Stats().InBytes; got >= size {
			t.Errorf("the agent has received %d bytes", got)
		}
	})
}

func TestAllReadsShareOneLimit(t *testing.T) {
	withStore(t, func(t *testing.T, s *Store, server *bubble.NATS) {
		put(t, s, job("a", 1), "a", "1")
		subjects := must(s.subjects(t.Context(), ">"))
		before := s.Wire.NC.Stats().OutMsgs
		time.Sleep(time.Millisecond) // a freeze spares a connection at the instant of its opening
		server.Freeze()
		var reads sync.WaitGroup
		for range 3 * maxValuesInFlight {
			reads.Go(func() { must(s.fetch(t.Context(), subjects)) })
		}
		synctest.Wait()
		if got := s.Wire.NC.Stats().OutMsgs - before; got != maxValuesPerQueue {
			t.Errorf("%d values were requested at once, want %d", got, maxValuesPerQueue)
		}
		server.Thaw()
		reads.Wait()
	})
}

func TestASweepKeepsWhatAJobOrADeadLetterNeeds(t *testing.T) {
	withStore(t, func(t *testing.T, s *Store, _ *bubble.NATS) {
		const ended, running, dead, inherited, retriedMeanwhile, heir, lateHeir = 1, 2, 3, 4, 5, 6, 7
		for seq := uint64(ended); seq < heir; seq++ {
			put(t, s, job("a", seq), "a", "1")
		}
		must(0, s.AddHeir(t.Context(), job("a", inherited), heir))
		must(0, s.FillReserve(t.Context(), reservePieceSize))
		swept := must(s.Collect(t.Context(), Holders{
			Ended: func(_ context.Context, seqs []uint64) (_, _ []uint64, _ error) {
				return slices.DeleteFunc(slices.Clone(seqs), func(seq uint64) bool { return seq == running || seq == heir }), nil, nil
			},
			Dead: func(ctx context.Context, _ string) (map[uint64]bool, error) {
				return map[uint64]bool{dead: true}, s.AddHeir(ctx, job("a", retriedMeanwhile), lateHeir)
			},
		}))
		if swept != (Swept{Deleted: 1, Reserve: true}) {
			t.Errorf("the result is %+v", swept)
		}
		for seq := uint64(ended); seq < heir; seq++ {
			if gone := len(must(s.Read(t.Context(), job("a", seq)))) == 0; gone != (seq == ended) {
				t.Errorf("the steps of job %d are gone: %v", seq, gone)
			}
		}
	})
}

// allEnded is the Ended function of a queue without unfinished jobs.
func allEnded(_ context.Context, seqs []uint64) (_, _ []uint64, _ error) { return seqs, nil, nil }

func TestARingFreesTheStepsOfItsOldestDeadLetters(t *testing.T) {
	withStore(t, func(t *testing.T, s *Store, _ *bubble.NATS) {
		const size = 10_000
		must(s.Wire.JS.UpdateStream(t.Context(), jetstream.StreamConfig{Name: s.stream(), Subjects: []string{s.Names.StepPrefix("q") + ">"}, MaxBytes: 9 * size}))
		for seq := range uint64(4) {
			put(t, s, job("a", seq+1), "a", strings.Repeat("1", size))
		}
		var dropped sync.Map
		h := Holders{Ended: allEnded, Dead: func(context.Context, string) (map[uint64]bool, error) {
			return map[uint64]bool{1: true, 2: true, 3: true, 4: true}, nil
		}}
		if swept := must(s.Collect(t.Context(), h)); swept.Deleted != 0 {
			t.Errorf("without a ring, the result is %+v", swept)
		}
		h.DropDead = func(_ context.Context, _ string, seq uint64) (bool, error) {
			dropped.Store(seq, true)
			return false, nil
		}
		if swept := must(s.Collect(t.Context(), h)); swept.Deleted != 2 {
			t.Errorf("with a ring, the result is %+v", swept)
		}
		for i, want := range []bool{true, true, false, false} {
			seq := uint64(i + 1)
			_, letterGone := dropped.Load(seq)
			if stepsGone := len(must(s.Read(t.Context(), job("a", seq)))) == 0; letterGone != want || stepsGone != want {
				t.Errorf("job %d: its dead letter is gone: %v, and its steps: %v", seq, letterGone, stepsGone)
			}
		}
	})
}

func TestAHoldLastsUntilItsHeirOrForAMinute(t *testing.T) {
	withStore(t, func(t *testing.T, s *Store, _ *bubble.NATS) {
		abandoned, renewed, completed := job("a", 1), job("a", 2), job("a", 3)
		expect := func(when string, want Swept, wantMessages uint64) {
			t.Helper()
			swept := must(s.Collect(t.Context(), Holders{Ended: allEnded, Dead: func(context.Context, string) (map[uint64]bool, error) { return nil, nil }}))
			if messages, _, _ := s.Size(t.Context()); swept != want || messages != wantMessages {
				t.Errorf("%s: the result is %+v, and %d messages are left", when, swept, messages)
			}
		}
		for _, o := range []Owner{abandoned, renewed, completed} {
			put(t, s, o, "a", "1")
			must(s.HoldForRetry(t.Context(), o, o.Seq))
		}
		must(0, s.AddHeir(t.Context(), completed, 4))
		time.Sleep(holdLife - time.Second)
		must(s.HoldForRetry(t.Context(), renewed, renewed.Seq))
		expect("within the minute", Swept{Deleted: 1, Held: true}, 4)
		time.Sleep(time.Second)
		expect("after the minute", Swept{Deleted: 1, Held: true}, 2)
		time.Sleep(holdLife)
		expect("after the renewal's minute", Swept{Deleted: 1}, 0)
	})
}

func TestTheReserveIsRefilledAndDrawnPieceByPiece(t *testing.T) {
	withStore(t, func(t *testing.T, s *Store, _ *bubble.NATS) {
		for range 2 {
			must(0, s.FillReserve(t.Context(), 3*reservePieceSize))
			must(s.DrawReserve(t.Context()))
		}
		for i, want := range []bool{true, true, false} {
			if got := must(s.DrawReserve(t.Context())); got != want {
				t.Errorf("draw %d: %v", i, got)
			}
		}
	})
}
