package sharedsyncs

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

const writes = 100

// countSyncs stores some messages, and returns how many syncs a load then takes. The syncs are so slow that the rest
// of a burst arrives during the first few, even on a busy machine.
func countSyncs(t *testing.T, config nats.StreamConfig, stored []*nats.Msg, load func(*client)) (syncs int) {
	store := newStore(t, config, true)
	c := open(t, server.Options{StoreDir: store})
	c.send(stored...)
	c.stop()
	c, file := trace(t, store, "-e", "trace=fsync", "-e", "inject=fsync:delay_enter=20000")
	load(c)
	c.stop()
	for _, call := range readTrace(t, file) {
		if call.ended && strings.HasSuffix(call.path, ".blk") {
			syncs++
		}
	}
	return syncs
}

// This is the test that fails without the patch.
func TestWaitingWritesShareTheirSyncs(t *testing.T) {
	var deletes, schedules []*nats.Msg
	for i := range writes {
		deletes, schedules = append(deletes, deletion(uint64(i+1))), append(schedules, schedule(strconv.Itoa(i), time.Now()))
	}
	for name, x := range map[string]struct {
		stored []*nats.Msg
		load   func(*client)
	}{
		"publishes": {nil, func(c *client) { c.send(jobs(writes)...) }},
		"deletes":   {jobs(writes), func(c *client) { c.send(deletes...) }},
		"schedules": {nil, func(c *client) {
			due := c.subscribe("notice.due.>")
			c.send(schedules...)
			for range writes {
				c.next(due)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			if syncs := countSyncs(t, nats.StreamConfig{}, x.stored, x.load); syncs == 0 || syncs > writes/2 {
				t.Errorf("%d %s took %d syncs", writes, name, syncs)
			}
		})
	}
}

// Fairlead finds out whether a server syncs by timing overwrites.
func TestEachOverwriteHasItsOwnSync(t *testing.T) {
	var stored, overwrites []*nats.Msg
	for i := range writes {
		stored, overwrites = append(stored, message(fmt.Sprint("s.key.", i))), append(overwrites, message(fmt.Sprint("s.key.", i)))
	}
	if syncs := countSyncs(t, nats.StreamConfig{MaxMsgsPerSubject: 1}, stored, func(c *client) { c.send(overwrites...) }); syncs != writes {
		t.Errorf("%d overwrites took %d syncs", writes, syncs)
	}
}

// drawMessage returns a message whose fate may depend on those just before it.
func drawMessage(r *rand.Rand, last uint64) *nats.Msg {
	subject, near := fmt.Sprint("s.", r.IntN(3), ".", r.IntN(60)), fmt.Sprint(last+r.Uint64N(8))
	headers := [][]string{
		{nats.MsgIdHdr, strconv.Itoa(r.IntN(200))},
		{nats.ExpectedLastMsgIdHdr, strconv.Itoa(r.IntN(200))},
		{nats.ExpectedLastSeqHdr, near},
		{nats.ExpectedLastSubjSeqHdr, "0"},
		{nats.ExpectedLastSubjSeqHdr, near, "Nats-Expected-Last-Subject-Sequence-Subject", "s.1.*"},
		{nats.MsgRollup, nats.MsgRollupSubject},
		nil, nil,
	}
	return message(subject, headers[r.IntN(len(headers))]...)
}

// outcomes returns all that a server says about a fixed load, and what it holds after a restart.
func outcomes(t *testing.T, o server.Options, config nats.StreamConfig) (lines []string) {
	o.StoreDir = t.TempDir()
	c := open(t, o)
	c.create(config, false)
	r, notices := rand.New(rand.NewPCG(3, 4)), c.subscribe("notice.>")
	for range 30 {
		var burst, deletes []*nats.Msg
		last := c.state().LastSeq
		for range 40 {
			burst, deletes = append(burst, drawMessage(r, last)), append(deletes, deletion(1+last-min(last, r.Uint64N(120))))
		}
		lines = append(lines, c.send(burst...)...)
		lines = append(lines, fmt.Sprint(strings.Count(strings.Join(c.send(deletes[:20]...), ""), `"success":true`), " deleted"))
		account, err := c.js.AccountInfo()
		check(t, err)
		lines = append(lines, fmt.Sprint(c.state().Bytes, " bytes, of which the account counts ", account.Store))
	}
	for _, m := range c.settle(notices) {
		lines = append(lines, fmt.Sprint(m.Subject, " ", sequenceOf(m), " follows ", m.Header.Get(nats.JSLastSequence)))
	}
	c.stop()
	contents := open(t, o).contents()
	for _, seq := range slices.Sorted(maps.Keys(contents)) {
		lines = append(lines, fmt.Sprint(seq, " ", contents[seq]))
	}
	return lines
}

// A server that does not sync each write takes none of the patch's paths.
func TestSharingChangesNoOutcome(t *testing.T) {
	for name, x := range map[string]struct {
		config   nats.StreamConfig
		maxStore int64
	}{
		"no limits":             {},
		"new ones are refused":  {config: nats.StreamConfig{Discard: nats.DiscardNew, MaxMsgs: 90, MaxBytes: 33_000}},
		"old ones are dropped":  {config: nats.StreamConfig{MaxMsgs: 90, MaxBytes: 33_000}},
		"subjects refuse":       {config: nats.StreamConfig{Discard: nats.DiscardNew, DiscardNewPerSubject: true, MaxMsgsPerSubject: 2}},
		"subjects drop":         {config: nats.StreamConfig{MaxMsgsPerSubject: 2, MaxBytes: 127_000}},
		"compressed":            {config: nats.StreamConfig{Compression: nats.S2Compression, MaxBytes: 127_000}},
		"the server has a size": {maxStore: 40_000},
	} {
		t.Run(name, func(t *testing.T) {
			want := outcomes(t, server.Options{JetStreamMaxStore: x.maxStore}, x.config)
			got := outcomes(t, server.Options{JetStreamMaxStore: x.maxStore, SyncAlways: true}, x.config)
			for i := range min(len(got), len(want)) {
				if got[i] != want[i] {
					t.Fatalf("outcome %d is %s instead of %s", i, got[i], want[i])
				}
			}
			if len(got) != len(want) {
				t.Errorf("there are %d outcomes instead of %d", len(got), len(want))
			}
		})
	}
}
