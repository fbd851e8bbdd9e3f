package streams

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// change is a stream that setup would create or update.
type change struct {
	want jetstream.StreamConfig
	have *jetstream.StreamConfig // nil for a new one
}

// predictSetupProblems returns the reasons for which JetStream would refuse to set the streams up. It changes nothing.
func (s *Streams) predictSetupProblems(ctx context.Context, plans []plan) (problems []string) {
	a, err := s.fetchAccount(ctx)
	if err != nil {
		return []string{"the limits of the NATS account cannot be read: " + err.Error()}
	}
	tiers := map[string][]change{}
	for _, p := range plans {
		c, needed := s.plannedChange(ctx, p)
		if !needed {
			continue
		}
		left := a.allowanceFor(c.want)
		if left.Limits.MaxBytesRequired && c.want.MaxBytes <= 0 {
			c.want.MaxBytes = min(minDefaultBytes, left.perStream) // defaults shrink as far as this
		}
		if why := s.predictRefusal(ctx, c, left); why != "" {
			problems = append(problems, fmt.Sprintf("stream %s cannot be set up: %s", p.name, why))
		}
		tiers[left.tier] = append(tiers[left.tier], c)
	}
	for _, tier := range slices.Sorted(maps.Keys(tiers)) {
		changes := tiers[tier]
		problems = append(problems, checkStreamCount(a, changes), s.checkAddedBytes(ctx, a, changes, jetstream.FileStorage), s.checkAddedBytes(ctx, a, changes, jetstream.MemoryStorage))
	}
	return slices.DeleteFunc(problems, func(p string) bool { return p == "" })
}

func (s *Streams) plannedChange(ctx context.Context, p plan) (c change, needed bool) {
	stream, err := s.wire.Stream(ctx, p.name)
	if err != nil { // checkStream reports any other error
		return change{want: p.newConfig()}, errors.Is(err, jetstream.ErrStreamNotFound)
	}
	c.have = &stream.CachedInfo().Config
	c.want, needed = p.desiredConfig(*c.have)
	return c, needed
}

// predictRefusal returns why one change would be refused whatever the other streams take, or "".
func (s *Streams) predictRefusal(ctx context.Context, c change, left allowance) string {
	switch {
	case !left.tierExists:
		return fmt.Sprintf("the account allows no streams with %d replicas: change storage.replicas", c.want.Replicas)
	case c.want.MaxBytes > left.perStream:
		return fmt.Sprintf("it needs max_bytes %d, but the account allows only %d for one stream (max stream bytes)", c.want.MaxBytes, left.perStream)
	case c.have != nil && c.have.Storage != c.want.Storage:
		return "the storage.type of an existing queue cannot be changed"
	}
	// The server validates an update before it notices that subject and body name different streams.
	misnamed := c.want
	misnamed.Name += "-check"
	err := s.wire.API(ctx, wire.AnswerWait, "STREAM.UPDATE."+c.want.Name, misnamed, &struct{}{})
	if refused, ok := errors.AsType[*wire.APIError](err); ok && refused.ErrCode != codeNameMismatch {
		return fmt.Sprintf("%s (the configuration asks for max_bytes %d and a dedup_window of %v)", refused.Description, c.want.MaxBytes, c.want.Duplicates)
	}
	if c.want.Replicas > 1 && (c.have == nil || c.have.Replicas < c.want.Replicas) {
		if servers := s.countServers(ctx, c.want); servers > 0 && servers < c.want.Replicas {
			return fmt.Sprintf("%d replicas need one server each, but the number of NATS servers is %d: lower storage.replicas", c.want.Replicas, servers)
		}
	}
	return ""
}

// probeReservation asks to create an invalid stream of some size, and returns the refusal. A lone server checks its limits first; a cluster
// always answers that the stream is invalid.
func (s *Streams) probeReservation(ctx context.Context, c jetstream.StreamConfig, bytes int64) error {
	c.MaxBytes, c.Duplicates = bytes, -1
	c.MaxConsumers = -1 // a refusal of it would hide that of the size
	return s.wire.API(ctx, wire.AnswerWait, "STREAM.CREATE."+c.Name, c, &struct{}{})
}

// countServers returns how many servers could hold a stream; 0 if they do not tell.
func (s *Streams) countServers(ctx context.Context, c jetstream.StreamConfig) int {
	const impossible = 1 << 60
	err := s.probeReservation(ctx, c, impossible)
	if refusedWith(err, codeNoStorage, codeNoMemory) {
		return 1
	}
	nc := s.wire.NC.Current()
	local, _ := nc.ConnectedServerJetStream()
	domain := string(s.wire.NC.Domain())
	switch known := len(nc.Servers()); {
	case !local || domain != "" && domain != nc.ConnectedDomain():
	case known > 1:
		return known
	case errors.Is(err, nats.ErrPermissionViolation) && nc.ConnectedClusterName() == "":
		return 1
	}
	return 0
}

// checkStreamCount reports changes of one tier that exceed the account's number of streams.
func checkStreamCount(a account, changes []change) string {
	left, added := a.allowanceFor(changes[0].want), 0
	for _, c := range changes {
		if c.have == nil || a.allowanceFor(*c.have).tier != left.tier {
			added++
		}
	}
	if most := left.Limits.MaxStreams; added > 0 && most > 0 && left.Streams+added > most {
		return fmt.Sprintf("the account allows %d streams and already has %d, but this configuration needs %d more. Raise max_streams, or use fewer queues", most, left.Streams, added)
	}
	return ""
}

// checkAddedBytes reports changes of one tier that reserve more of a storage type than the account or the server has left.
func (s *Streams) checkAddedBytes(ctx context.Context, a account, changes []change, storage jetstream.StorageType) string {
	var added int64
	var sample *jetstream.StreamConfig
	for _, c := range changes {
		if c.want.Storage != storage {
			continue
		}
		sample = &c.want
		left := a.allowanceFor(c.want)
		added += max(c.want.MaxBytes, 0) * left.copies
		if c.have == nil {
			added = max(added, 1) // even a stream without a size needs some room
		} else if before := a.allowanceFor(*c.have); before.tier == left.tier {
			added -= max(c.have.MaxBytes, 0) * before.copies
		}
	}
	if added <= 0 {
		return ""
	}
	return s.checkCapacity(ctx, a, *sample, added, 0)
}

// checkCapacity says why the account or the server cannot provide some more bytes for streams like a sample, or returns "". The bytes
// count each copy that the account counts. freed is how much the server has reserved for streams that will be deleted first.
func (s *Streams) checkCapacity(ctx context.Context, a account, sample jetstream.StreamConfig, added, freed int64) string {
	const advice = "lower limits.max_bytes and the sizes in the queue's storage section, or raise the storage limit in NATS"
	left := a.allowanceFor(sample)
	if added > left.unreserved {
		return fmt.Sprintf("the streams need %d more bytes of storage (%s), but the NATS account has only %d left: %s", added, sample.Storage, left.unreserved, advice)
	}
	if beyond := added/left.copies - freed; (beyond > 0 || freed == 0) && refusedWith(s.probeReservation(ctx, sample, beyond), codeNoStorage, codeNoMemory) {
		return fmt.Sprintf("the streams need %d more bytes of storage (%s), but the NATS server does not have that much: %s", added, sample.Storage, advice)
	}
	return ""
}
