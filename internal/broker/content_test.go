package broker

import (
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// A job is dead as soon as its leader has decided so. Its dead letter is stored afterwards.
func TestADeadJobHasItsPayloadBeforeItsLetterIsStored(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		stored, err := r.Publish(testContext(t), r.q, Publication{Data: []byte("x")})
		if err != nil {
			t.Fatal(err)
		}
		if c, err := r.Content(testContext(t), &r.q, &api.Job{Seq: stored.Seq, State: api.JobDead}); err != nil || c == nil || string(c.Payload()) != "x" {
			t.Errorf("%+v, %v", c, err)
		}
		if c, err := r.Content(testContext(t), &r.q, &api.Job{Seq: stored.Seq + 1, State: api.JobDead}); err != nil || c != nil {
			t.Errorf("a job that is stored nowhere: %+v, %v", c, err)
		}
	})
}
