package config

import (
	"reflect"
	"testing"
)

func TestOnlyAnUnwrittenConcurrencyFollowsSlots(t *testing.T) {
	c, _, err := Parse("f.yaml", []byte(`
nats: {url: nats://n}
queues: [{name: a}, {name: own}]
capsules: [{name: fixed, queues: [a], concurrency: 10, order: turns}, {name: free, queues: [a]}]
`), nil)
	if err != nil {
		t.Fatal(err)
	}
	if fixed := c.Capsules[0]; fixed.FollowsSlots || fixed.Order != OrderTurns {
		t.Errorf("with a concurrency: %+v", fixed)
	}
	if want := []Capsule{NewCapsule("free", "a"), NewCapsule("own", "own")}; !reflect.DeepEqual(c.Capsules[1:], want) || !want[0].FollowsSlots || want[0].Order != OrderStrict {
		t.Errorf("without one: %+v, want %+v", c.Capsules[1:], want)
	}
}

func TestADevAgentsQueueCanBeWritten(t *testing.T) {
	written := mustParse(t, `
nats: {embedded: {}}
queues: [{name: default, priority_levels: [high, medium, low], fair_share: true, history: 24h, steps: true, app_cancel: true, limits: {max_schedules_per_key: 1000}}]`)
	diff(t, DevAgent("").Queues, written.Queues)
}
