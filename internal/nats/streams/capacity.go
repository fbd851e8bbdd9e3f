package streams

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// change describes a stream that setup would create, update or leave as it is.
type change struct {
	plan plan
	want jetstream.StreamConfig
	have *jetstream.StreamConfig // nil for a new stream
	// chosen is true if the configuration leaves the new stream's number of replicas open.
	chosen bool
	needed bool // the stream is missing, or differs from its plan
}

// predictSetupProblems returns the reasons why JetStream would refuse to create or update the planned streams. It
// changes nothing.
func (s *Streams) predictSetupProblems(ctx context.Context, plans []plan) (problems []string) {
	a, err := s.fetchAccount(ctx)
	if err != nil {
		return []string{"the limits of the NATS account cannot be read: " + err.Error()}
	}
	changes := s.plannedChanges(ctx, a, plans)
	room := s.checkRoom(ctx, a, changes)
	if len(room) > 0 {
		if advice := s.adviseSize(ctx, a, changes); advice != "" {
			return []string{advice} // any other refusal may be due to the sizes
		}
	}
	replicatedByDefault := false
	for _, c := range changes {
		if !c.needed {
			continue
		}
		replicatedByDefault = replicatedByDefault || c.chosen && c.want.Replicas > 1
		if why := s.predictRefusal(ctx, c, a.allowanceFor(c.want)); why != "" && !slices.Contains(room, describeSetupProblem(c, why)) {
			problems = append(problems, describeSetupProblem(c, why))
		}
	}
	for _, ofTier := range byTier(a, changes) {
		problems = append(problems, checkStreamCount(a, ofTier))
	}
	problems = slices.DeleteFunc(append(problems, room...), func(p string) bool { return p == "" })
	if last := len(problems) - 1; last >= 0 && replicatedByDefault {
		problems[last] += ". " + fewerReplicasAdvice
	}
	return problems
}

// plannedChanges returns what setup would do to bring each stream to its planned configuration. It leaves out the streams
// that cannot be read, which checkStream reports.
func (s *Streams) plannedChanges(ctx context.Context, a account, plans []plan) (changes []change) {
	for _, p := range plans {
		c := change{plan: p, needed: true}
		switch stream, err := wire.Roughly(s.wire.Stream(ctx, p.name)); {
		case err == nil:
			c.have = &stream.CachedInfo().Config
			c.want, c.needed = p.desiredConfig(*c.have)
		case errors.Is(err, jetstream.ErrStreamNotFound):
			c.want, c.chosen, _ = s.configToCreate(ctx, p) // after an error, the prediction is for one replica
		default:
			continue
		}
		if left := a.allowanceFor(c.want); c.needed && left.Limits.MaxBytesRequired && c.want.MaxBytes <= 0 {
			c.want.MaxBytes = min(minDefaultBytes, left.perStream) // the smallest default size
		}
		changes = append(changes, c)
	}
	return changes
}

// byTier groups the changes by tier, which is the set of limits for one replica count.
func byTier(a account, changes []change) (groups [][]change) {
	tiers := map[string][]change{}
	for _, c := range changes {
		tier := a.allowanceFor(c.want).tier
		tiers[tier] = append(tiers[tier], c)
	}
	for _, tier := range slices.Sorted(maps.Keys(tiers)) {
		groups = append(groups, tiers[tier])
	}
	return groups
}

// checkRoom returns a message for each limit on bytes that the changes would exceed.
func (s *Streams) checkRoom(ctx context.Context, a account, changes []change) (problems []string) {
	for _, c := range changes {
		if left := a.allowanceFor(c.want); c.needed && c.want.MaxBytes > left.perStream {
			problems = append(problems, describeSetupProblem(c, describeOversize(c, left)))
		}
	}
	for _, ofTier := range byTier(a, changes) {
		problems = append(problems, s.checkAddedBytes(ctx, a, ofTier, jetstream.FileStorage), s.checkAddedBytes(ctx, a, ofTier, jetstream.MemoryStorage))
	}
	return slices.DeleteFunc(problems, func(p string) bool { return p == "" })
}

func describeSetupProblem(c change, why string) string {
	return fmt.Sprintf("stream %s cannot be set up: %s", c.plan.name, why)
}

func describeOversize(c change, left allowance) string {
	return fmt.Sprintf("it needs max_bytes %d, but the account allows only %d for one stream (max stream bytes)", c.want.MaxBytes, left.perStream)
}

// predictRefusal returns the reason why JetStream would refuse to create or update one stream, or "" if it finds no
// reason. It considers only that stream, and ignores the capacity that other streams use.
func (s *Streams) predictRefusal(ctx context.Context, c change, left allowance) string {
	switch {
	case !left.tierExists:
		return fmt.Sprintf("the account allows no streams with %d replicas: change storage.replicas", c.want.Replicas)
	case c.want.MaxBytes > left.perStream:
		return describeOversize(c, left)
	case c.have != nil && c.have.Storage != c.want.Storage:
		return "the storage.type of an existing queue cannot be changed"
	}
	// Send an update whose subject and body name different streams. The server validates the configuration before it
	// rejects the mismatch.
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

// probeReservation tests whether the server can reserve the given number of bytes for a stream with the configuration
// c. It asks the server to create a deliberately invalid stream of that size, and returns the resulting error.
//
// A single server checks its storage limits before the rest of the configuration, so its error shows whether the size
// fits. A cluster always answers that the stream is invalid, so the test tells nothing there.
func (s *Streams) probeReservation(ctx context.Context, c jetstream.StreamConfig, bytes int64) error {
	c.MaxBytes, c.Duplicates = bytes, -1
	c.MaxConsumers = -1 // an error about this limit would hide an error about the size
	return s.wire.API(ctx, wire.AnswerWait, "STREAM.CREATE."+c.Name, c, &struct{}{})
}

// countServers returns the number of servers that could hold a replica of the stream c, or 0 if that cannot be
// determined.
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

// checkStreamCount returns a message if the changes would exceed the account's limit on the number of streams, and ""
// otherwise. The changes must all belong to one tier, which is the set of limits for one replica count.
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

// checkAddedBytes returns a message if the changes would reserve more bytes of a storage type than the account or the
// server has left, and "" otherwise. The changes must all belong to one tier, which is the set of limits for one
// replica count.
func (s *Streams) checkAddedBytes(ctx context.Context, a account, changes []change, storage jetstream.StorageType) string {
	var added int64
	var sample *jetstream.StreamConfig
	creates := false
	for _, c := range changes {
		if c.want.Storage != storage {
			continue
		}
		if c.needed || sample == nil {
			sample = &c.want
		}
		left := a.allowanceFor(c.want)
		added += max(c.want.MaxBytes, 0) * left.copies
		if c.have == nil {
			creates = true
		} else if before := a.allowanceFor(*c.have); before.tier == left.tier {
			added -= max(c.have.MaxBytes, 0) * before.copies
		}
	}
	if creates && added == 0 {
		added = 1 // even a stream without a size limit needs some free storage
	}
	if added <= 0 {
		return ""
	}
	return s.checkCapacity(ctx, a, *sample, added, 0)
}

// checkCapacity returns a message if the account or the server cannot reserve more storage, and "" if both can.
//
//   - sample is the configuration of one of the streams that need the storage.
//   - added is the number of bytes to reserve, including every replica that the account counts.
//   - freed is the number of bytes that the server has reserved for streams that will be deleted first.
func (s *Streams) checkCapacity(ctx context.Context, a account, sample jetstream.StreamConfig, added, freed int64) string {
	const advice = "lower limits.max_bytes and the sizes in the queue's storage section, or raise the storage limit in NATS"
	left := a.allowanceFor(sample)
	if added > left.unreserved {
		return fmt.Sprintf("the streams need %d more bytes of storage (%s), but the NATS account has only %d left: %s", added, sample.Storage, left.unreserved, advice+s.describeUnused(ctx))
	}
	if beyond := added/left.copies - freed; (beyond > 0 || freed == 0) && refusedWith(s.probeReservation(ctx, sample, beyond), codeNoStorage, codeNoMemory) {
		return fmt.Sprintf("the streams need %d more bytes of storage (%s), but the NATS server does not have that much: %s", added, sample.Storage, advice+s.describeUnused(ctx))
	}
	return ""
}
