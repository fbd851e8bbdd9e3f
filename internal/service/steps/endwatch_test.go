package steps

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/records/stepstore"
)

// Each script is an order of events. The sender begins, writes, and checks at the end. The job waits and ends, and then
// its ack deletes the records. A sweep runs in the background.
func TestASenderTrustsOnlyAnOutcomeFromBeforeTheFirstDeletion(t *testing.T) {
	for script, want := range map[string]bool{
		"begin write stall":                          true,
		"begin write wait":                           true,
		"wait begin write end stall":                 true,
		"wait begin write end ack":                   true,
		"stall wait begin write end ack":             true,
		"begin write end sweep ack":                  true,
		"begin rival end ack write":                  false,
		"begin rival end ack write sweep":            false,
		"begin rival end ack write sweep stall":      false,
		"begin rival end sweep write ack":            false,
		"begin rival end sweep stall write ack":      false,
		"wait begin rival end ack wait write":        false,
		"wait rival end ack wait begin write":        false,
		"wait begin rival end sweep stall write ack": false,
	} {
		var hasEnded atomic.Bool
		ended := func(seqs []uint64) ([]uint64, error) {
			if !hasEnded.Load() {
				return nil, nil
			}
			return seqs, nil
		}
		withStream(t, ended, func(t *testing.T, s *stream) {
			if got := senderWins(t, s, &hasEnded, script); got != want {
				t.Errorf("%s: the sender believes that it has won: %v", script, got)
			}
		})
	}
}

func senderWins(t *testing.T, s *stream, hasEnded *atomic.Bool, script string) bool {
	t.Helper()
	ctx, owner := t.Context(), stepstore.OwnerOf("a", 1, time.Unix(1, 0), "")
	watch := &endWatch{run: &run{stream: s, owner: owner, seq: 1}, name: "go"}
	watch.askEnded = func(context.Context, *run) (bool, error) { return hasEnded.Load(), nil }
	var tooLate, created bool
	for event := range strings.FieldsSeq(script) {
		var err error
		switch event {
		case "begin":
			tooLate, err = watch.begin(ctx)
		case "write":
			_, created, err = s.store.Put(ctx, owner, outcomeOf("go", "1"))
		case "rival":
			_, _, err = s.store.Put(ctx, owner, outcomeOf("go", "2"))
		case "wait":
			_, _, err = s.store.Put(ctx, owner, deadlineOf("go", time.Hour))
		case "end":
			hasEnded.Store(true)
		case "ack":
			err = s.store.Delete(ctx, owner)
		case "sweep":
			go func() { _, _ = s.sweep(ctx) }()
		case "stall":
			time.Sleep(time.Minute)
		}
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond)
	}
	_, ended, err := watch.check(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return !tooLate && created && (!ended || watch.awaitDeletionByAck(ctx) == nil)
}
