package embedded

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

const mib = 1 << 20

// startOnFakeDisk starts a server whose disk seems to have 100 GiB, of which free says how much is free.
func startOnFakeDisk(t *testing.T, free *atomic.Uint64) *Server {
	t.Helper()
	measure := func(string) diskSpace { return diskSpace{free: free.Load(), total: 100 << 30} }
	s, err := startMeasuring(config.Embedded{SyncInterval: time.Minute, StoreDir: t.TempDir()}, 0, hclog.NewNullLogger(), measure)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	return s
}

// pass lets the given time go by, and waits until the server has done what was due.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// createStream creates the stream S, with a size far beyond the disk's.
func createStream(t *testing.T, s *Server) jetstream.JetStream {
	t.Helper()
	js, err := jetstream.New(connect(t, s))
	if err == nil {
		_, err = js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "S", MaxBytes: 1 << 50})
	}
	if err != nil {
		t.Fatal(err)
	}
	return js
}

func TestAFillingDiskRefusesJobsAndThenMessages(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var free atomic.Uint64
		free.Store(2048 * mib)
		s := startOnFakeDisk(t, &free)
		js := createStream(t, s)
		for _, row := range []struct {
			freeMiB                    uint64
			warns, refusesJobs, stores bool
		}{
			{1024, false, false, true}, {1023, true, false, true}, {128, true, false, true}, {127, true, true, true},
			{34, true, true, true}, {33, true, true, false}, {0, true, true, false}, {1024, false, false, true},
		} {
			free.Store(row.freeMiB * mib)
			pass(maxMeasureInterval)
			warning, refuses := s.Shortage()
			_, err := js.Publish(t.Context(), "S", make([]byte, mib))
			if warning != "" != row.warns || refuses != row.refusesJobs || err == nil != row.stores {
				t.Errorf("want %+v, but the warning is %q, refuseJobs is %v, and a write gets %v", row, warning, refuses, err)
			}
		}
	})
}

func TestTheLevelsOfOtherDisks(t *testing.T) {
	for total, want := range map[uint64][4]uint64{0: {}, 64: {2, 4, 16, 32}, 512: {16, 32, 128, 256}, 5120: {16, 32, 128, 512}} {
		d := diskSpace{total: total * mib}
		expect.Equal(t, "the levels in MiB", [4]uint64{d.startLevel() / mib, d.writeLevel() / mib, d.jobLevel() / mib, d.warnLevel() / mib}, want)
	}
}

func TestAPurgeNeedsRoomForItsTombstones(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var free atomic.Uint64
		free.Store(2048 * mib)
		s := startOnFakeDisk(t, &free)
		js := createStream(t, s)
		for range 100 {
			if _, err := js.Publish(t.Context(), "S", nil); err != nil {
				t.Fatal(err)
			}
		}
		w, err := wire.New(js.Conn(), "", nil)
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		w.Purgeable = s.Purgeable
		const roomForTen = purgeMargin + 10*tombstoneBytes
		for _, row := range []struct {
			free, before, keep, purged uint64
		}{
			{0, 2, 0, 0}, {purgeMargin, 2, 0, 0}, {roomForTen, 12, 0, 0}, {roomForTen, 11, 0, 10}, {roomForTen, 21, 0, 10},
			{roomForTen, 0, 0, 0}, {roomForTen, 0, 50, 0}, {mib, 0, 50, 30}, {16 * mib, 0, 0, 50},
		} {
			free.Store(row.free) // no time passes, so the supervisor has not seen it
			var purged uint64
			if row.keep > 0 {
				purged, err = w.KeepNewest(t.Context(), "S", "S", int64(row.keep))
			} else {
				purged, err = w.Purge(t.Context(), "S", row.before, "")
			}
			if purged != row.purged || errors.Is(err, wire.ErrStoreFull) != (row.purged == 0) {
				t.Errorf("want %+v, but %d were purged, with the error %v", row, purged, err)
			}
		}
	})
}

func TestTheServerWaitsForRoomToStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var free atomic.Uint64
		free.Store(15 * mib)
		s := startOnFakeDisk(t, &free)
		pass(time.Minute)
		if _, err := nats.Connect("", nats.InProcessServer(s)); !errors.Is(err, s.Failure()) || !strings.Contains(err.Error(), "15 MiB free") {
			t.Errorf("a connection gets %v", err)
		}
		free.Store(2048 * mib)
		pass(2 * diskRetryInterval)
		expect.Equal(t, "the failure", s.Failure(), nil)
		createStream(t, s)
	})
}

func TestRestartsKeepTheMessagesAndTheirDistance(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var free atomic.Uint64
		free.Store(2048 * mib)
		s := startOnFakeDisk(t, &free)
		if _, err := createStream(t, s).Publish(t.Context(), "S", nil); err != nil {
			t.Fatal(err)
		}
		restartsWithin := func(d time.Duration, line string) bool {
			before := s.running.Load()
			before.Errorf("%s", line)
			pass(d)
			after := s.running.Load()
			return after != nil && after != before
		}
		const failed = "Filestore [S] Critical write error: input/output error"
		expect.Equal(t, "a restart after another error", restartsWithin(3*time.Second, "a client has sent nonsense"), false)
		expect.Equal(t, "a prompt first restart", restartsWithin(3*time.Second, failed), true)
		expect.Equal(t, "a prompt second restart", restartsWithin(restartInterval/2, failed), false)
		expect.Equal(t, "a late second restart", restartsWithin(restartInterval, failed), true)
		expect.Equal(t, "the failure", s.Failure(), nil)
		expect.Equal(t, "the stored messages", s.running.Load().GlobalAccount().JetStreamUsage().Store > 0, true)
	})
}
