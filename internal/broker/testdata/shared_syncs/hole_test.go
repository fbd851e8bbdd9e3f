package sharedsyncs

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// batch returns jobs with ids that begin with "batch", as one atomic batch.
func batch(n int) (list []*nats.Msg) {
	for i := range n {
		m := job(fmt.Sprint("batch", i))
		m.Header.Set("Nats-Batch-Id", "b")
		m.Header.Set("Nats-Batch-Sequence", fmt.Sprint(i+1))
		list = append(list, m)
	}
	list[n-1].Header.Set("Nats-Batch-Commit", "1")
	return list
}

// awaitFailedSync waits until the trace has the end of a failed sync, and the stream has dealt with it.
func (c *client) awaitFailedSync(trace string) {
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		text, err := os.ReadFile(trace)
		check(c.t, err)
		if bytes.Contains(text, []byte("(INJECTED)")) {
			break
		} else if time.Since(began) > timeout {
			c.t.Fatal("no sync has failed")
		}
	}
	c.settle(c.subscribe("nothing"))
}

// Linux marks the pages of a failed sync as clean. They stay readable, but are a hole after the next power cut.
func TestAFailedSyncLeavesNoHoleBeforeLaterJobs(t *testing.T) {
	for name, load := range map[string][]*nats.Msg{
		"a publish":                 {job("failed")},
		"an overwrite":              {message("s.job.old0", nats.MsgRollup, nats.MsgRollupSubject)},
		"a copy from a source":      {message("other.event")},
		"an atomic batch":           batch(5),
		"a batch that fills a file": batch(100),
		"a delete":                  {deletion(2)},
		"a delete that erases":      {{Subject: "$JS.API.STREAM.MSG.DELETE.S", Data: []byte(`{"seq":2}`)}},
		"a purge of a subject":      {purge(`{"filter":"s.job.old1"}`)},
		"a purge up to a sequence":  {purge(`{"seq":3}`)},
	} {
		t.Run(name+" and a kill", func(t *testing.T) { checkForHole(t, load, func(c *client) { c.stop() }) })
		t.Run(name+" and a shutdown", func(t *testing.T) { checkForHole(t, load, func(c *client) { c.shutDown() }) })
	}
}

// checkForHole fails the sync of a load, and ends the server. The next one confirms more jobs, and loses its power.
func checkForHole(t *testing.T, load []*nats.Msg, end func(*client)) {
	const later = 20
	store := t.TempDir()
	c := open(t, server.Options{StoreDir: store})
	_, err := c.js.AddStream(&nats.StreamConfig{Name: "O", Subjects: []string{"other.>"}})
	check(t, err)
	c.create(nats.StreamConfig{MaxBytes: 127_000, Sources: []*nats.StreamSource{{Name: "O"}}}, false)
	c.send(message("s.job.old0"), message("s.job.old1"), message("s.job.old2"))
	c.stop()
	block := filepath.Join(store, blocks, "1.blk")
	synced := sizeOf(t, block)

	c, file := trace(t, store, failCalls(store, "1.blk", "fsync", "EIO")...)
	answers := c.post(load...)
	c.awaitFailedSync(file)
	check(t, answers.Unsubscribe())
	for _, m := range c.settle(c.post(job("failed"), job("batch0"))) {
		if !strings.Contains(string(m.Data), `"error"`) {
			t.Errorf("a repeat of the failed publish got %s", m.Data)
		}
	}
	end(c)
	readable := sizeOf(t, block)

	c = open(t, server.Options{StoreDir: store, SyncAlways: true})
	c.send(jobs(later)...)
	c.stop()
	data, err := os.ReadFile(block)
	check(t, err)
	clear(data[synced:readable])
	check(t, os.WriteFile(block, data, 0o600))
	check(t, os.Remove(filepath.Join(store, blocks, "index.db")))

	var kept []string
	for _, subject := range open(t, server.Options{StoreDir: store}).contents() {
		kept = append(kept, subject)
	}
	for _, m := range append(jobs(later), message("s.job.old0"), message("s.job.old2")) {
		if !slices.Contains(kept, m.Subject) {
			t.Fatalf("%s is lost, and the stream has %v", m.Subject, kept)
		}
	}
	if readable != synced || slices.ContainsFunc(kept, func(subject string) bool { return strings.Contains(subject, "batch") }) {
		t.Errorf("%d bytes of the failed sync were left, and the stream has %v", readable-synced, kept)
	}
}

func sizeOf(t *testing.T, file string) int64 {
	info, err := os.Stat(file)
	check(t, err)
	return info.Size()
}
