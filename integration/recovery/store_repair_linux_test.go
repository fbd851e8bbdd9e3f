//go:build long

package recovery

import (
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestStoreRepairRefusesTheStoreOfARunningServer(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	harness.OnEachServer(t, func(t *testing.T, server *harness.NATSServer) {
		s := newCheckedStore(t, server)
		s.fill("s.a", 10)
		block := blockFiles(s.NATSServer, "S")[0]
		flipBit(t, block, "s.a")
		s.repair(1, "the store is in use")
		s.check(1)
		s.stopCleanly()
		s.repair(0, "repaired "+block)
	})
}
