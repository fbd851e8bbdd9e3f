package sharedsyncs

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

func jobs(n int) (list []*nats.Msg) {
	for i := range n {
		list = append(list, job(strconv.Itoa(i)))
	}
	return list
}

// failCalls returns the options with which strace fails a system call on a block.
func failCalls(store, block, name, errno string) []string {
	return []string{"-P", filepath.Join(store, blocks, block), "-e", "trace=" + name, "-e", "inject=" + name + ":delay_enter=20000:error=" + errno}
}

// settle returns the messages of a subscription, once the stream has sent everything for the earlier publishes. It
// waits for a refusal, which is dropped if it shares a failed sync.
func (c *client) settle(sub *nats.Subscription) (list []*nats.Msg) {
	for began := time.Now(); ; {
		_, err := c.RequestMsg(message("s.refused", nats.ExpectedStreamHdr, "other"), 200*time.Millisecond)
		if !errors.Is(err, nats.ErrTimeout) || time.Since(began) > timeout {
			check(c.t, err)
			break
		}
	}
	waiting, _, err := sub.Pending()
	check(c.t, err)
	for range waiting {
		list = append(list, c.next(sub))
	}
	check(c.t, sub.Unsubscribe())
	return list
}

func TestAFailedSyncConfirmsNothing(t *testing.T) {
	const burst = 150 // needs a second block
	for name, x := range map[string]struct{ block, call, errno string }{
		"a sync":                    {"1.blk", "fsync", "EIO"},
		"a write":                   {"1.blk", "pwrite64", "ENOSPC"},
		"a sync of the next block":  {"2.blk", "fsync", "EIO"},
		"a sync and the truncation": {"1.blk", "fsync,truncate", "EIO"},
	} {
		t.Run(name, func(t *testing.T) {
			store := newStore(t, nats.StreamConfig{MaxBytes: 127_000}, false)
			c, _ := trace(t, store, failCalls(store, x.block, x.call, x.errno)...)
			notices := c.subscribe("notice.>")
			answers := append(c.settle(c.post(append(jobs(burst), jobs(burst)...)...)), c.settle(c.post(jobs(burst)...))...)

			// Only the first block can have taken some messages.
			synced := uint64(oldMessages)
			if x.block != "1.blk" {
				data, err := os.ReadFile(filepath.Join(store, blocks, "1.blk"))
				check(t, err)
				synced = uint64(strings.Count(string(data), "s.job."))
			}
			for _, m := range answers {
				seq, _ := strconv.ParseUint(shownSequence.FindStringSubmatch(string(m.Data))[1], 10, 64)
				if seq > synced {
					t.Fatalf("%d messages are synced, but a publish got %s", synced, m.Data)
				}
			}
			for _, m := range c.settle(notices) {
				if sequenceOf(m) > synced {
					t.Fatalf("%d messages are synced, but there is a notice of %d", synced, sequenceOf(m))
				}
			}
			newest, err := c.js.GetLastMsg("S", "s.job.*")
			check(t, err)
			got := fmt.Sprint(c.state().LastSeq, len(c.contents()), newest.Sequence)
			if want := fmt.Sprint(synced, synced, synced); got != want {
				t.Fatalf("the info and two reads show %s messages instead of %s", got, want)
			}

			if strings.Contains(x.call, "truncate") {
				return // such a disk needs a repair, which empties the page cache
			}

			// The page cache outlives the server.
			c.stop()
			c = open(t, server.Options{StoreDir: store, SyncAlways: true})
			duplicates := strings.Count(strings.Join(c.send(jobs(burst)...), ""), "duplicate")
			if stored := len(c.contents()); duplicates != int(synced)-oldMessages || stored != burst+oldMessages {
				t.Errorf("%d messages were synced. After a restart, %d repeats are duplicates, and %d messages are stored", synced, duplicates, stored)
			}
		})
	}
}

func TestAFailedSyncDeletesNothing(t *testing.T) {
	store := newStore(t, nats.StreamConfig{}, false)
	c, _ := trace(t, store, failCalls(store, "1.blk", "fsync", "EIO")...)
	want := c.contents()
	for _, answer := range append(c.send(deletion(1), deletion(2)), c.send(deletion(1))...) {
		if !strings.Contains(answer, "input/output error") {
			t.Errorf("a delete got %s", answer)
		}
	}
	if got := c.contents(); !maps.Equal(got, want) {
		t.Errorf("the stream has %v instead of %v", got, want)
	}
}
