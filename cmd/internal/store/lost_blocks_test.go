package store

import (
	"path/filepath"
	"testing"
	"time"
)

func TestAMissingBlockIsALossUnlessItsMessagesHaveExpired(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "account", "streams", "S")
	block := indexedBlock{messages: 3, newest: time.Now().Add(-time.Hour)}
	for maxAge, want := range map[time.Duration]Kind{0: Missing, 24 * time.Hour: Missing, time.Minute: 0} {
		s := &Stream{Folder: folder, maxAge: maxAge}
		if got := s.classifyMissing(block, false); got != want {
			t.Errorf("with max_age %v, a block from an hour ago has the damage %v, want %v", maxAge, got, want)
		}
	}
}

func TestTheIndexCountsTheMessagesOfASmallBlock(t *testing.T) {
	const first = 10
	for count := range byte(4) {
		r := indexReader{version: 1, rest: []byte{0, first, 0, first + count - 1, 0, 0}}
		if got := r.block(0).messages; got != uint64(count) || r.failed {
			t.Errorf("a block of %d messages has %d", count, got)
		}
	}
}
