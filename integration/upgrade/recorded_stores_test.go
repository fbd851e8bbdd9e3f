//go:build long

package upgrade

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

var record = flag.Bool("record", false, "record the stores that testdata/stores lacks")

// storeWriters lists the commits whose stores must open.
var storeWriters = slices.Concat([]string{
	harness.BeforeJournal, harness.WithLeftJobs, harness.WithLeftHeaders, harness.WithReservedFences,
	harness.WithRestoredEnds, harness.WithBareAcks, harness.WithKeptInputs, harness.WithPausedSchedules,
}, harness.JournalReleases)

// storeTimes is the comment of a recorded store's archive.
type storeTimes struct {
	Stopped time.Time // when its server had stopped
	Due     time.Time // the earliest end of its short backoff
}

// This test builds no release, so it covers all of them at each change. The store's delays and windows end at fixed times. So
// virtual time resumes where the recording ended.
func TestRecordedStoresOpenWhole(t *testing.T) {
	for _, commit := range storeWriters {
		t.Run(commit, func(t *testing.T) {
			file := filepath.Join("testdata/stores", commit+".zip")
			if _, err := os.Stat(file); err != nil && *record {
				recordStore(t, harness.ReleasedAgent(t, commit), file)
			}
			archive, err := zip.OpenReader(file)
			if err != nil {
				t.Fatalf("%v; run make stores", err)
			}
			defer archive.Close()
			var times storeTimes
			dir := harness.TempDir(t)
			if err := errors.Join(json.Unmarshal([]byte(archive.Comment), &times), os.CopyFS(dir, archive)); err != nil {
				t.Fatal(err)
			}
			harness.VirtuallyFrom(t, times.Stopped, func(t *testing.T) {
				server := &harness.NATSServer{T: t, Port: 4222, URL: "nats://127.0.0.1:4222", Dir: dir} // the port exists only in memory
				server.Start()
				reader := harness.StartAgent(t, harness.Settings{ID: "reader", NATS: server.URL, YAML: everyRelease})
				findJobsInEveryState(t, reader, times.Due, func(args ...string) { reader.MustRun(args...) })
			})
		})
	}
}

// recordStore saves the files of a server in which the binary writer has left a job in every state.
func recordStore(t *testing.T, writer, file string) {
	server := harness.StartNATS(t)
	due := leaveJobsInEveryState(t, server, writer)
	server.Signal(harness.SIGTERM)
	server.Wait(harness.Timeout)
	comment, err := json.Marshal(storeTimes{Stopped: time.Now(), Due: due})
	var data bytes.Buffer
	archive := zip.NewWriter(&data)
	if err := errors.Join(err, archive.AddFS(os.DirFS(server.Dir)), archive.SetComment(string(comment)), archive.Close()); err != nil {
		t.Fatal(err)
	}
	harness.Equal(t, "saving the store", os.WriteFile(file, data.Bytes(), 0o644), nil)
}
