package sharedsyncs

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// filled is the number of messages in a store of filledStore. They take three files.
const filled = 200

func filledStore(t *testing.T) string {
	store := newStore(t, nats.StreamConfig{MaxBytes: 127_000}, false)
	c := open(t, server.Options{StoreDir: store})
	c.send(jobs(filled - oldMessages)...)
	c.stop()
	return store
}

func purge(request string) *nats.Msg {
	return &nats.Msg{Subject: "$JS.API.STREAM.PURGE.S", Data: []byte(request)}
}

// confirm sends the requests one by one, and fails unless each succeeds.
func (c *client) confirm(requests ...*nats.Msg) {
	for _, m := range requests {
		if answer := c.send(m)[0]; !strings.Contains(answer, `"success":true`) {
			c.t.Fatalf("%s got %s", m.Subject, answer)
		}
	}
}

// untilLastSuccess returns the calls before the server has sent its last confirmation.
func untilLastSuccess(t *testing.T, calls []call) []call {
	for i, c := range slices.Backward(calls) {
		if strings.HasPrefix(c.path, "socket:") && strings.Contains(strings.Join(c.texts, ""), `"success":true`) {
			return calls[:i]
		}
	}
	t.Fatal("the trace has no confirmation")
	return nil
}

// This is the test that fails without nats-server-synced-removals.patch.
func TestAConfirmedRemovalSurvivesAPowerCut(t *testing.T) {
	var deletes []*nats.Msg
	for seq := range uint64(190) {
		deletes = append(deletes, deletion(seq+1))
	}
	for name, requests := range map[string][]*nats.Msg{
		"deletes":                           deletes,
		"a purge":                           {purge("")},
		"a purge up to a sequence":          {purge(`{"seq":190}`)},
		"a purge beyond the last sequence":  {purge(`{"seq":201}`)},
		"a purge of subjects":               {purge(`{"filter":"s.job.*"}`)},
		"a purge of subjects to a sequence": {purge(`{"filter":"s.job.*","seq":190}`)},
		"a purge that keeps some":           {purge(`{"keep":5}`)},
	} {
		t.Run(name, func(t *testing.T) {
			store := filledStore(t)
			d := readDisk(t, filepath.Join(store, blocks))
			c, file := trace(t, store, "-e", tracedCalls)
			c.confirm(requests...)
			want := c.contents()
			c.stop()

			for _, call := range untilLastSuccess(t, readTrace(t, file)) {
				d.apply(call)
			}
			d.undoRemovals()
			dir := filepath.Join(t.TempDir(), "store")
			check(t, os.CopyFS(dir, os.DirFS(newStore(t, nats.StreamConfig{}, false))))
			d.cut(t, filepath.Join(dir, blocks), tears[0].leave)
			c = open(t, server.Options{StoreDir: dir})
			if got := c.contents(); !maps.Equal(got, want) {
				t.Errorf("%d removed messages have returned", len(got)-len(want))
			}
			if last := c.state().LastSeq; last != filled {
				t.Errorf("the stream ends at %d instead of %d", last, filled)
			}
		})
	}
}

// countFolderSyncs returns how often the given folder of a filled store is synced before the requests are confirmed.
func countFolderSyncs(t *testing.T, folder string, requests ...*nats.Msg) (syncs int) {
	store := filledStore(t)
	c, file := trace(t, store, "-e", tracedCalls)
	c.confirm(requests...)
	c.stop()
	for _, call := range untilLastSuccess(t, readTrace(t, file)) {
		if call.ended && call.path == filepath.Join(store, folder) {
			syncs++
		}
	}
	return syncs
}

func TestADeletedStreamIsSyncedOutOfItsFolder(t *testing.T) {
	if syncs := countFolderSyncs(t, "jetstream/$G/streams", &nats.Msg{Subject: "$JS.API.STREAM.DELETE.S"}); syncs != 1 {
		t.Errorf("the folder of the streams was synced %d times", syncs)
	}
}

func TestOnlyARemovalOfFilesSyncsTheFolder(t *testing.T) {
	if syncs := countFolderSyncs(t, blocks, deletion(1), purge(`{"seq":5}`), purge(`{"filter":"s.job.9"}`)); syncs != 0 {
		t.Errorf("removals within a file took %d syncs of the folder", syncs)
	}
	if syncs := countFolderSyncs(t, blocks, purge(`{"seq":190}`), deletion(195)); syncs != 1 {
		t.Errorf("the removal of two files took %d syncs of the folder", syncs)
	}
}
