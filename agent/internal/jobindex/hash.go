package jobindex

import (
	"encoding/binary"
	"hash/maphash"
)

var seed = maphash.MakeSeed()

// IDBytes is how much of an id is hashed. Only a plain NATS publisher can give a longer one.
const IDBytes = 1024

// ID is the hash of a job's id. The zero value stands for a job without one.
type ID uint32

// IDOf hashes an id.
func IDOf(id string) ID {
	if id == "" {
		return 0
	}
	return max(ID(maphash.String(seed, id[:min(len(id), IDBytes)])), 1)
}

// Group is a number that rows share. Those of [GroupOf] hold a tenant's hash and a class, such as a level or a state.
type Group uint64

const classBits = 8

// GroupOf returns the group of a tenant's jobs in a class from 0 to 255. The hash has 56 bits, which is enough to count by it.
func GroupOf(key string, class int) Group {
	return Group(maphash.String(seed, key)<<classBits) | Group(uint8(class))
}

// Class returns the class that the group was made with.
func (g Group) Class() int { return int(uint8(g)) }

// OfTenant returns a test for the groups of a tenant, in any class. With nil, every group passes.
func OfTenant(key *string) func(Group) bool {
	if key == nil {
		return func(Group) bool { return true }
	}
	want := GroupOf(*key, 0) >> classBits
	return func(g Group) bool { return g>>classBits == want }
}

func (id ID) bucket() int { return int(id % buckets) }

func (g Group) bucket() int { return int((g ^ g>>classBits) % buckets) }

// Fingerprint confirms a match without a read of the job. It is independent of [ID], so the two have 88 bits together.
type Fingerprint [7]byte

var fingerprintSeed = maphash.MakeSeed()

// FingerprintOf hashes a job's subject and its whole id.
func FingerprintOf(subject, id string) Fingerprint {
	var sum [8]byte
	binary.LittleEndian.PutUint64(sum[:], maphash.Comparable(fingerprintSeed, [2]string{subject, id}))
	return Fingerprint(sum[:])
}
