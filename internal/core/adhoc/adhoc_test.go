package adhoc

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestACapsuleTakesAfterThoseOfTheFile(t *testing.T) {
	configured := []config.Capsule{
		{Name: "fast", Queues: []string{"a", "c"}, ConsumerPriority: 10, Lease: time.Second},
		{Name: "spare", Queues: []string{"a", "b"}, ConsumerPriority: -1, Lease: 5 * time.Second},
		{Name: "other", Queues: []string{"d"}, Lease: time.Hour},
	}
	queues, err := Queues("queues:c, b,a,b")
	if err != nil {
		t.Fatal(err)
	}
	whole := Capsule(configured, queues)
	if whole.Name != "queues:a,b,c" || whole.Lease != 5*time.Second || whole.Order != config.OrderTurns || !whole.FollowsSlots {
		t.Errorf("the capsule is %+v", whole)
	}
	got := ""
	for _, part := range SplitByPriority(configured, whole) {
		got += fmt.Sprintln(part.Name, part.Queues, part.ConsumerPriority)
	}
	if want := "queues:a,b,c [a b] -1\nqueues:a,b,c [c] 10\n"; got != want {
		t.Errorf("the parts are\n%swant\n%s", got, want)
	}
}

func TestAConfiguredCapsuleServesOnlyItsExactQueues(t *testing.T) {
	configured := &config.Capsule{Queues: []string{"b", "a"}}
	for i, queues := range [][]string{{"a", "b"}, {"a"}, {"a", "c"}, {"a", "b", "c"}} {
		if got := Replaces(configured, queues); got != (i == 0) {
			t.Errorf("it serves %v: %t", queues, got)
		}
	}
}

func TestQueuesThatNoCapsuleServesGetTheDefaults(t *testing.T) {
	queues, err := Queues(strings.Repeat("q", MaxName))
	expect.Equal(t, "the error for the longest name", err, nil)
	expect.Equal(t, "the lease", Capsule(nil, queues).Lease, config.NewCapsule("").Lease)
}
