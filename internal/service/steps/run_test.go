package steps

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/stepstore"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// valueSize is such that the stream of withStream holds three values.
const valueSize = 3000

// withStream runs f with a small stream. The leader's answer to a sweep comes from the function ended.
func withStream(t *testing.T, ended func([]uint64) ([]uint64, error), f func(*testing.T, *stream)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		nc, n := bubble.StartNATS(t).Connect(), names.New("fl", "FL")
		w, err := wire.New(nc, "", func(rights.Direction, string) rights.Permission { return rights.Permission{} })
		js, jsErr := jetstream.New(nc)
		if err := errors.Join(err, jsErr); err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		settings := jetstream.StreamConfig{Name: n.StepStream("q"), Subjects: []string{n.StepPrefix("q") + ">"}, MaxBytes: 10_000, Discard: jetstream.DiscardNew}
		if _, err := js.CreateStream(t.Context(), settings); err != nil {
			t.Fatal(err)
		}
		f(t, newStream(t.Context(), &stepstore.Store{Wire: w, Names: n, Queue: "q"}, stepstore.Holders{
			Ended: func(_ context.Context, seqs []uint64) (over, _ []uint64, err error) {
				over, err = ended(seqs)
				return over, nil, err
			},
			Dead: func(context.Context, string) (map[uint64]bool, error) { return map[uint64]bool{}, nil },
		}, func() bool { return true }))
	})
}

// putInNewRun stores a step as a new delivery of the job does, and returns the API's error code or "".
func putInNewRun(s *stream, seq uint64, name string) api.Code {
	r := &run{stream: s, owner: stepstore.OwnerOf("a", seq, time.Unix(1, 0), ""), seq: seq, maxBytes: 2 * valueSize}
	_, _, err := r.put(s.life, api.Step{Name: name, Value: make([]byte, valueSize)})
	return codeOf(err)
}

func codeOf(err error) api.Code {
	if refusal, ok := errors.AsType[*api.Error](storeError("q", err)); ok {
		return refusal.Code
	}
	return ""
}

func TestAFullStreamFailsAStepOnlyIfNoJobHasEnded(t *testing.T) {
	for want, ended := range map[api.Code]func([]uint64) ([]uint64, error){
		"":                func(seqs []uint64) ([]uint64, error) { return seqs[:1], nil },
		api.CodeQueueFull: func([]uint64) ([]uint64, error) { return nil, nil },
		api.CodeBroker:    func([]uint64) ([]uint64, error) { return nil, wire.ErrUnavailable },
	} {
		withStream(t, ended, func(t *testing.T, s *stream) {
			for i, want := range []api.Code{"", "", "", want} {
				if got := putInNewRun(s, uint64(i+1), "a"); got != want {
					t.Errorf("job %d: got %q, want %q", i+1, got, want)
				}
			}
		})
	}
}

func TestAStepTakesTheSpaceThatAnAckFreesDuringASweep(t *testing.T) {
	var duringSweep func()
	withStream(t, func([]uint64) ([]uint64, error) { duringSweep(); return nil, nil }, func(t *testing.T, s *stream) {
		for seq := range uint64(3) {
			putInNewRun(s, seq+1, "a")
		}
		duringSweep = func() {
			_ = s.store.Delete(t.Context(), stepstore.OwnerOf("a", 1, time.Unix(1, 0), ""))
			<-t.Context().Done()
		}
		if got := putInNewRun(s, 4, "a"); got != "" {
			t.Errorf("the step got %q", got)
		}
	})
}

func TestAJobsLimitCountsTheStepsOfEarlierRuns(t *testing.T) {
	withStream(t, nil, func(t *testing.T, s *stream) {
		for i, want := range []api.Code{"", "", api.CodePayloadTooLarge, ""} {
			if got := putInNewRun(s, 1, fmt.Sprint(i%3)); got != want {
				t.Errorf("run %d: got %q, want %q", i, got, want)
			}
		}
	})
}

func TestAnUnreadableStepFailsTheAttemptAfterAGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &run{stream: newStream(t.Context(), &stepstore.Store{Names: names.New("fl", "FL"), Queue: "q"}, stepstore.Holders{}, nil)}
		for _, want := range []api.Code{api.CodeBroker, api.CodeBroker, api.CodeInternal} {
			if got := codeOf(r.readError(wire.ErrUnreadable)); got != want || r.stream.warning() == "" {
				t.Errorf("got %q and the warning %q, want %q", got, r.stream.warning(), want)
			}
			time.Sleep(unreadableGrace / 2)
		}
		if time.Sleep(2 * maxSweepPause); r.stream.warning() != "" {
			t.Error("the warning stays")
		}
	})
}
