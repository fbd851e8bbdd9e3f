//go:build long

package upgrade

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

var record = flag.Bool("record", false, "record the stores that testdata/stores lacks")

// This test builds no release, so it covers all of them at each change. A store's delays and windows end at fixed times. So
// virtual time resumes where the recording ended.
func TestRecordedStoresOpenWhole(t *testing.T) {
	for _, c := range storeCases {
		for _, commit := range c.writers {
			t.Run(c.name+"/"+commit, func(t *testing.T) {
				file := filepath.Join("testdata/stores", c.name, commit+".zip.gz")
				if _, err := os.Stat(file); err != nil && *record {
					c.record(t, commit, file)
				}
				s, dir := &stage{id: "writer"}, harness.TempDir(t)
				if c.embedded {
					s.dir, dir = dir, embeddedStore(dir)
				}
				if err := unpackStore(file, dir, &s.notes); err != nil {
					t.Fatalf("%v; run make stores", err)
				}
				harness.VirtuallyFrom(t, s.Stopped, func(t *testing.T) {
					s.t = t
					if !c.embedded {
						s.server = &harness.NATSServer{T: t, Port: 4222, URL: "nats://127.0.0.1:4222", Dir: dir} // the port exists only in memory
					}
					c.read(s, "")
				})
			})
		}
	}
}

func embeddedStore(agentDir string) string { return filepath.Join(agentDir, "jetstream") }

// record saves the files of the server in which the commit writer has left the case's data.
func (c storeCase) record(t *testing.T, writer, file string) {
	s := c.write(t, c.startServer(t), writer)
	dir := embeddedStore(s.dir)
	if !c.embedded {
		dir = s.server.Dir
	}
	if t.Failed() {
		t.FailNow()
	}
	harness.Equal(t, "saving the store", packStore(file, os.DirFS(dir), s.notes), nil)
}

// packStore compresses the archive as a whole, because a store has many small files that resemble each other.
func packStore(file string, store fs.FS, n notes) error {
	comment, err := json.Marshal(n)
	if err != nil {
		return err
	}
	var data bytes.Buffer
	compressed := gzip.NewWriter(&data)
	archive := zip.NewWriter(compressed)
	archive.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) { return flate.NewWriter(w, flate.NoCompression) })
	err = errors.Join(archive.AddFS(store), archive.SetComment(string(comment)), archive.Close(), compressed.Close(), os.MkdirAll(filepath.Dir(file), 0o755))
	if err != nil {
		return err
	}
	return os.WriteFile(file, data.Bytes(), 0o644)
}

func unpackStore(file, dir string, n *notes) error {
	packed, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	compressed, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return err
	}
	data, err := io.ReadAll(compressed)
	if err != nil {
		return err
	}
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return err
	}
	return errors.Join(json.Unmarshal([]byte(archive.Comment), n), os.CopyFS(dir, archive))
}
