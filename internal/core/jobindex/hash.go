package jobindex

import (
	"encoding/binary"
	"hash/maphash"
)

var seed = maphash.MakeSeed()

// IDBytes is the number of leading bytes of an id that are hashed. Only a job that was published directly to NATS can
// have a longer id.
const IDBytes = 1024

// ID is the hash of a job's id. The zero value means that the job has no id.
type ID uint32

// IDOf returns the hash of a job's id. The result is 0 only for the empty id.
func IDOf(id string) ID {
	if id == "" {
		return 0
	}
	return max(ID(maphash.String(seed, id[:min(len(id), IDBytes)])), 1)
}

// Group is a lookup key that many rows can share. [GroupOf] builds it from a tenant's hash and a small class number,
// such as a priority level or a state.
type Group uint64

const classBits = 8

// GroupOf returns the lookup key that combines a tenant with a number from 0 to 255, such as a priority level. The
// tenant is hashed to 56 bits, so collisions are rare enough that jobs can be counted by this key.
func GroupOf(key string, class int) Group {
	return Group(maphash.String(seed, key)<<classBits) | Group(uint8(class))
}

// Class returns the small number, such as a priority level, that [GroupOf] combined with the tenant.
func (g Group) Class() int { return int(uint8(g)) }

// OfTenant returns a predicate that reports whether a [Group] belongs to the given tenant. If the tenant is nil, the
// predicate is always true.
func OfTenant(key *string) func(Group) bool {
	if key == nil {
		return func(Group) bool { return true }
	}
	want := GroupOf(*key, 0) >> classBits
	return func(g Group) bool { return g>>classBits == want }
}

func (id ID) bucket() int { return int(id % buckets) }

func (g Group) bucket() int { return int((g ^ g>>classBits) % buckets) }

// Fingerprint is a second hash of a job's id, which confirms an index match without reading the job. It is independent
// of the first hash, [ID], so together they provide 88 bits.
type Fingerprint [7]byte

var fingerprintSeed = maphash.MakeSeed()

// FingerprintOf hashes a job's subject and its whole id.
func FingerprintOf(subject, id string) Fingerprint {
	var sum [8]byte
	binary.LittleEndian.PutUint64(sum[:], maphash.Comparable(fingerprintSeed, [2]string{subject, id}))
	return Fingerprint(sum[:])
}
