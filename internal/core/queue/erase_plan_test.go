package queue

import (
	"testing"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
)

func TestErasingForgetsOnlyAPlanThatAnErasedJobNamed(t *testing.T) {
	for _, c := range []struct {
		erased string
		upTo   uint64
		kept   bool
	}{{"acme", 6, true}, {"acme", 7, false}, {"acme", 8, false}, {"globex", 8, true}} {
		def := fair(1)
		def.Plans = map[string]config.Plan{"default": {InFlight: 1}, "premium": {InFlight: 5}}
		f := newFleet(t, def, 0, 0)
		f.q.setPlan("acme", journal.Named{Plan: "premium", Seq: 7})
		f.q.Erase(f.now, c.erased, c.upTo)
		f.failover()
		if plan := f.q.Profile(f.now, "acme").Plan; (plan == "premium") != c.kept || len(f.q.state.Plans) != 1 {
			t.Errorf("%+v: the plan is %q, and the journal has %v", c, plan, f.q.state.Plans)
		}
	}
}
