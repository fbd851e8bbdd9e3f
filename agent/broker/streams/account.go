package streams

import (
	"context"
	"math"
	"strconv"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// account is the NATS account's limits and their use.
type account struct{ jetstream.AccountInfo }

func (s *Streams) fetchAccount(ctx context.Context) (a account, err error) {
	err = s.wire.API(ctx, wire.AnswerWait, "INFO", struct{}{}, &a.AccountInfo)
	return a, err
}

// release changes the account's use to what it is once a stream is deleted.
// NATS reports a stream's reservation once, and its use for each replica.
func (a *account) release(old Replaced) {
	left := a.allowanceFor(old.StreamConfig)
	reserved, used := &left.ReservedStore, &left.Store
	if old.Storage == jetstream.MemoryStorage {
		reserved, used = &left.ReservedMemory, &left.Memory
	}
	*reserved -= min(*reserved, uint64(max(old.MaxBytes, 0)))
	*used -= min(*used, old.Bytes*uint64(max(old.Replicas, 1)))
	left.Streams--
	switch {
	case left.tier == "":
		a.Tier = left.Tier
	case left.tierExists:
		a.Tiers[left.tier] = left.Tier
	}
}

// allowance is what an account has left for streams of one storage type and number of replicas.
type allowance struct {
	jetstream.Tier
	tier       string // "" unless the account has limits for each number of replicas
	tierExists bool   // the account has that tier
	unreserved int64  // bytes that no stream has reserved; MaxInt64 without a limit
	unused     int64  // bytes that no message takes, in streams with or without a size; likewise
	perStream  int64  // MaxInt64 without a limit
	copies     int64  // how often a stream's bytes count
}

func (a account) allowanceFor(c jetstream.StreamConfig) allowance {
	left := allowance{Tier: a.Tier, tierExists: true, copies: int64(max(c.Replicas, 1)), unreserved: math.MaxInt64, unused: math.MaxInt64, perStream: math.MaxInt64}
	if len(a.Tiers) > 0 {
		left.tier, left.copies = "R"+strconv.Itoa(max(c.Replicas, 1)), 1
		left.Tier, left.tierExists = a.Tiers[left.tier]
	}
	limit, reserved, used, perStream := left.Limits.MaxStore, left.ReservedStore, left.Store, left.Limits.StoreMaxStreamBytes
	if c.Storage == jetstream.MemoryStorage {
		limit, reserved, used, perStream = left.Limits.MaxMemory, left.ReservedMemory, left.Memory, left.Limits.MemoryMaxStreamBytes
	}
	if limit >= 0 {
		left.unreserved = max(limit-int64(reserved), 0)
		left.unused = max(limit-int64(used)*left.copies/int64(max(c.Replicas, 1)), 0) // a tier's limit is for one replica
	}
	if perStream > 0 {
		left.perStream = perStream
	}
	return left
}
