package delays

import (
	"context"
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// The copy after a refusal may be stored although its answer is lost. The leader must expect that one.
func TestARefusalIsMentionedOnlyForTheNextCopy(t *testing.T) {
	var mentioned []bool
	d := &Delays{Ask: func(_ context.Context, _ string, request leader.Delays) (*leader.Ruling, error) {
		mentioned = append(mentioned, request.Due[0].Refused)
		return &leader.Ruling{Enter: []bool{true}}, nil
	}}
	m := d.newMover("q", config.Queue{Levels: 1}, nil)
	for _, outcome := range []error{&wire.FullError{Reason: wire.FullMessages}, wire.ErrOutcomeUnknown, nil} {
		batch := []transfer{{original: &wire.Stored{}}}
		if err := m.askLeader(t.Context(), batch, nil); err != nil {
			t.Fatal(err)
		}
		batch[0].err = outcome
		m.noteRefusals(batch)
	}
	expect.Equal(t, "the requests that mention a refusal", fmt.Sprint(mentioned), "[false true false]")
}
