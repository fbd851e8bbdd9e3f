package integration

import "testing"

func TestStoreRepairRefusesTheStoreOfARunningServer(t *testing.T) {
	slow(t)
	t.Parallel()
	onEachServer(t, func(t *testing.T, server *natsServer) {
		s := newCheckedStore(t, server)
		s.fill("s.a", 10)
		block := s.blocks("S")[0]
		flipBit(t, block, "s.a")
		s.repair(1, "the store is in use")
		s.check(1)
		s.stopCleanly()
		s.repair(0, "repaired "+block)
	})
}
