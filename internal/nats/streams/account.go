package streams

import (
	"context"
	"math"
	"strconv"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// account holds the NATS account's JetStream limits and current usage.
type account struct {
	jetstream.AccountInfo
	version string // of the connected server
}

func (s *Streams) fetchAccount(ctx context.Context) (a account, err error) {
	err = s.wire.API(ctx, wire.AnswerWait, "INFO", struct{}{}, &a.AccountInfo)
	a.version = s.wire.NC.ConnectedServerVersion()
	return a, err
}

// release subtracts the given stream from the account's usage, as if the stream had been deleted. It subtracts the
// used bytes once for each replica, and the reserved bytes as often as the server's version has counted them.
func (a *account) release(old Replaced) {
	left := a.allowanceFor(old.StreamConfig)
	reserved, used := &left.ReservedStore, &left.Store
	if old.Storage == jetstream.MemoryStorage {
		reserved, used = &left.ReservedMemory, &left.Memory
	}
	size := max(old.MaxBytes, 0)
	if wire.ReportsEachReplica(a.version) {
		size *= left.copies
	}
	*reserved -= min(*reserved, uint64(size))
	*used -= min(*used, old.Bytes*uint64(max(old.Replicas, 1)))
	left.Streams--
	switch {
	case left.tier == "":
		a.Tier = left.Tier
	case left.tierExists:
		a.Tiers[left.tier] = left.Tier
	}
}

// allowance is the capacity that an account has left for streams of one storage type and number of replicas.
type allowance struct {
	jetstream.Tier
	tier       string // such as "R3"; "" unless the account has limits per replica count
	tierExists bool   // false if the account has tiers, but not this one
	unreserved int64  // bytes that no stream has reserved; MaxInt64 without a limit
	unused     int64  // bytes that no stream's messages occupy; MaxInt64 without a limit
	perStream  int64  // the largest size of one stream; MaxInt64 without a limit
	copies     int64  // how many times a stream's bytes count against the limit
}

// allowanceFor returns the capacity that the account has left for streams with the storage type and replica count of c.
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
