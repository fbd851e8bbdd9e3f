package store

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// indexOf encodes an index with two subjects and one block, as the given version of NATS's format does.
func indexOf(version byte) []byte {
	data := []byte{3, 99, 5, 20, 7, 40} // messages, bytes, and the first and last sequence with their times; times are doubled
	data = append(data, 2, 1, 'a', 2, 1, 1, 1, 'b', 1, 1)
	if version >= 4 {
		data = append(data, 1) // even a subject with one message names its last block
	}
	data = append(data, 1, 1, 99, 5, 0, 7, 20, 0) // block 1 has the sequences 5 to 7, and none is deleted
	if version >= 2 {
		data = append(data, 2) // messages with a time to live
	}
	if version >= 3 {
		data = append(data, 9) // schedules
	}
	return append(append(data, 1), "checksum"...)
}

func TestEachVersionOfTheIndexIsReadUnlessItIsCutShort(t *testing.T) {
	for version := byte(1); version <= newestIndexVersion; version++ {
		block, data := indexedBlock{messages: 3, newest: time.Unix(0, 20)}, indexOf(version)
		if version >= 2 {
			block.withTTL = 2
		}
		want := &index{blocks: map[int]indexedBlock{1: block}, lastBlock: 1, lastChecksum: []byte("checksum"), lastSequence: 7, lastTime: 20}
		expect.Equal(t, fmt.Sprint("version ", version), (&indexReader{version: version, rest: data}).read(), want)
		for size := range data {
			expect.Equal(t, fmt.Sprint("its first ", size, " bytes"), (&indexReader{version: version, rest: data[:size]}).read(), nil)
		}
	}
}
