package group

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/fairlead/fairlead/config"
)

func withTenants(t *testing.T, n int, revision int64) (q config.Queue) {
	if err := q.UnmarshalJSON([]byte(`{"name":"orders","plans":{"p":{"in_flight":1}}}`)); err != nil {
		t.Fatal(err)
	}
	q.Revision, q.Tenants = revision, map[string]string{}
	random := rand.New(rand.NewPCG(1, 1))
	for range n {
		q.Tenants[fmt.Sprintf("t%x", random.Uint64())] = "p"
	}
	return q
}

func TestADefinitionLargerThanARecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewStore()
		owner := join(t, s, testConfig("a", "1", withTenants(t, 3000, 1)))
		defer owner.stop()
		follower := join(t, s, testConfig("b", "2", withTenants(t, 1, 0)))
		defer follower.stop()
		for i, step := range []struct{ tenants, parts int }{{3000, 4}, {1000, 2}, {2, 0}} {
			owner.Reload([]config.Queue{withTenants(t, step.tenants, int64(i+1))})
			pass(2 * testInterval)
			q, _ := follower.Definition("orders")
			if parts := len(s.Keys(partPrefix)); len(q.Tenants) != step.tenants || parts != step.parts {
				t.Errorf("%d tenants in %d parts, want %+v", len(q.Tenants), parts, step)
			}
		}
	})
}
