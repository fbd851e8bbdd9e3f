package embedded

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"golang.org/x/sys/unix"

	"github.com/fairlead/fairlead/internal/base/shareddisk"
)

const (
	// probeFile is written and removed again, to find out whether the disk takes writes after a failure.
	probeFile  = "fairlead.probe"
	probeBytes = 1 << 20

	// tombstoneBytes is the size of the record with which nats-server marks a message as deleted.
	tombstoneBytes = 30
	// purgeMargin is the space that a purge leaves for the stream's index, and for the file system's own records.
	purgeMargin = 256 << 10

	// The disk is measured so often that a writer of fastestWrites bytes a second cannot pass the level for jobs unseen.
	fastestWrites      = 1 << 30
	minMeasureInterval = 50 * time.Millisecond
	maxMeasureInterval = time.Second
)

// diskSpace is one measurement of the store's file system, in bytes. The zero value stands for a file system that gives
// no figures, and is below no level.
type diskSpace struct{ free, total uint64 }

func measureDisk(dir string) diskSpace {
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) != nil {
		return diskSpace{}
	}
	free, total := shareddisk.Space(&fs)
	return diskSpace{free: free, total: total}
}

// startLevel is the free space that the server needs to start, because it drops a stream that it cannot load. The other
// levels are multiples of it, so all of them shrink on a disk under 512 MiB.
func (d diskSpace) startLevel() uint64 { return min(16<<20, d.total/32) }

// writeLevel is the free space that no message may take. The server needs it to delete messages and compact their
// files. It is above startLevel, so that a server that has filled its disk can still start.
func (d diskSpace) writeLevel() uint64 { return 2 * d.startLevel() }

// jobLevel is the free space that new jobs need. The rest is for what the stored jobs write until they end.
func (d diskSpace) jobLevel() uint64 { return 8 * d.startLevel() }

// cleanupLevel is the free space below which no finished job is kept.
func (d diskSpace) cleanupLevel() uint64 { return 2 * d.jobLevel() }

// warnLevel is the free space below which the status warns.
func (d diskSpace) warnLevel() uint64 { return max(d.cleanupLevel(), min(d.total/10, 1<<30)) }

// nextMeasurement returns how long this measurement can be trusted.
func (d diskSpace) nextMeasurement() time.Duration {
	if d.total == 0 {
		return maxMeasureInterval
	}
	spare := min(d.free-min(d.free, d.jobLevel()), fastestWrites)
	return max(time.Duration(spare)*maxMeasureInterval/fastestWrites, minMeasureInterval)
}

// describe says how much is free on the disk that holds dir.
func (d diskSpace) describe(dir string) string {
	return fmt.Sprintf("the disk of the embedded NATS server (%s) has only %d MiB free", dir, d.free>>20)
}

// Shortage returns a warning for the operator if the store's disk is nearly full, and "" otherwise. refuseJobs is true
// if the remaining space must be left to the stored jobs. It does not block.
func (s *Server) Shortage() (warning string, refuseJobs bool) {
	switch d := s.space.Load(); {
	case d.free < d.jobLevel():
		return fmt.Sprintf("%s, so new jobs are refused until it has %d MiB. Free space on that disk, or let stored jobs finish", d.describe(s.dir), d.jobLevel()>>20), true
	case d.free < d.warnLevel():
		return fmt.Sprintf("%s. New jobs will be refused below %d MiB, so free space on that disk", d.describe(s.dir), d.jobLevel()>>20), false
	}
	return "", false
}

// NeedsRoom reports whether the disk is so close to refusing jobs that finished jobs should be deleted, whatever that
// costs. It does not block.
func (s *Server) NeedsRoom() bool {
	d := s.space.Load()
	return d.free < d.cleanupLevel()
}

// Purgeable measures the disk, and returns how many messages a purge has room to remove, or math.MaxUint64 for any
// number. A purge first takes space, because the server writes a tombstone for each message that shares its file with
// one that stays.
//
// There is no limit from startLevel on, which holds the tombstones of the largest file. The server's own writes end
// well above that level, so a disk that it has filled itself can always be emptied.
func (s *Server) Purgeable() uint64 {
	d := s.measure(s.dir)
	if d.free >= d.startLevel() {
		return math.MaxUint64
	}
	return (d.free - min(d.free, purgeMargin)) / tombstoneBytes
}

// limitWrites measures the disk. While it is too full for new jobs, the account gets a limit that ends at the level for
// writes. NATS then refuses a message that the disk has no room for, as in any full store, instead of failing.
//
// The account has no limit at other times, because NATS would count the streams' sizes against it.
func (s *Server) limitWrites(ns *server.Server) {
	d := s.measure(s.dir)
	s.space.Store(&d)
	s.await("update its limits", maxChecks, func() {
		var limits map[string]server.JetStreamAccountLimits
		account := ns.GlobalAccount()
		if d.free < d.jobLevel() {
			usage := account.JetStreamUsage()
			usage.Limits.MaxStore = max(int64(usage.Store+d.free)-int64(d.writeLevel()), 1)
			limits = map[string]server.JetStreamAccountLimits{"": usage.Limits}
		}
		_ = account.UpdateJetStreamLimits(limits) // it fails only if JetStream has stopped, which causes a restart
	})
}

// checkRoomToStart returns an error if the disk is too full for the server to start.
func (s *Server) checkRoomToStart() error {
	d := s.measure(s.dir)
	s.space.Store(&d)
	if d.free < d.startLevel() {
		return fmt.Errorf("%s. Free space on that disk: the server starts by itself once it has %d MiB", d.describe(s.dir), d.startLevel()>>20)
	}
	return nil
}

// probeDisk returns an error unless a file can be written in dir. It finds what the free space does not show, such as a
// quota, a read-only file system, or a lack of inodes or file descriptors.
func probeDisk(dir string) error {
	path := filepath.Join(dir, probeFile)
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err == nil {
		defer os.Remove(path)
		_, err = f.Write(make([]byte, probeBytes))
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err != nil {
		return fmt.Errorf("the embedded NATS server cannot write to its disk (%w). It starts again by itself once that is repaired", err)
	}
	return nil
}
