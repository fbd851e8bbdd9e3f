package command

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/embedded"
)

// embeddedStore starts an embedded server with five messages in each of the streams A and B.
func embeddedStore(t *testing.T) (folder string, server *embedded.Server) {
	t.Helper()
	folder = t.TempDir()
	server, err := embedded.Start(config.Embedded{SyncInterval: time.Minute, StoreDir: folder}, 0, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Stop)
	nc, err := nats.Connect("", nats.InProcessServer(server))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	js, _ := jetstream.New(nc, jetstream.WithDefaultTimeout(time.Minute))
	for _, name := range []string{"A", "B"} {
		_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: name})
		for i := 0; i < 5 && err == nil; i++ {
			_, err = js.Publish(t.Context(), name, []byte("payload"))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return folder, server
}

// changeFile rewrites a file of a stream.
func changeFile(t *testing.T, folder, file string, change func([]byte) []byte) {
	t.Helper()
	path := filepath.Join(folder, "jetstream", "$G", "streams", file)
	content, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, change(content), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func replacing(from, to string, n int) func([]byte) []byte {
	return func(content []byte) []byte { return bytes.Replace(content, []byte(from), []byte(to), n) }
}

func contentsOf(t *testing.T, folder string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// wantRefusal expects that a repair of both streams fails with a text, and changes no file.
func wantRefusal(t *testing.T, folder, text string) {
	t.Helper()
	before := contentsOf(t, folder)
	s := newShell(t, nil)
	if code := s.run("store", "repair", folder, "A", "B", "--server-stopped"); code != exitFailure || !strings.Contains(s.errs.String(), text) {
		t.Errorf("exit code %d, want a refusal with %q: %s", code, text, s.errs.String())
	}
	if !maps.Equal(contentsOf(t, folder), before) {
		t.Error("the store has changed")
	}
}

func TestRepairRefusesAnEmbeddedStoreInUse(t *testing.T) {
	folder, _ := embeddedStore(t)
	changeFile(t, folder, "A/msgs/1.blk", replacing("payload", "pAyload", 1))
	for _, named := range []string{folder, filepath.Join(folder, "jetstream", "$G")} {
		wantRefusal(t, named, "stop the agent first")
	}
}

func TestRepairRefusesWhatItDoesNotUnderstand(t *testing.T) {
	for name, c := range map[string]struct {
		file   string
		change func([]byte) []byte
		says   string
	}{
		"another layout":      {"B/msgs/1.blk", func(b []byte) []byte { return bytes.Repeat([]byte("new format"), 20) }, "format"},
		"another compression": {"B/msgs/1.blk", func(b []byte) []byte { return append([]byte("cmp\x02\x10"), b...) }, "format"},
		"another checksum":    {"B/msgs/1.blk", replacing("payload", "pAyload", 4), "format"},
		"changed settings":    {"B/meta.inf", replacing(`"max_msgs":-1`, `"max_msgs":1`, 1), "do not match their checksum"},
	} {
		t.Run(name, func(t *testing.T) {
			folder, server := embeddedStore(t)
			server.Stop()
			changeFile(t, folder, "A/msgs/1.blk", replacing("payload", "pAyload", 1)) // a repair would begin here
			changeFile(t, folder, c.file, c.change)
			wantRefusal(t, folder, c.says)
		})
	}
}

func TestRepairOfABlockWithoutAnIntactRecord(t *testing.T) {
	const recordSize = 38
	for name, damage := range map[string]func(t *testing.T, folder string){
		"zeros": func(t *testing.T, folder string) {
			changeFile(t, folder, "A/msgs/1.blk", func(b []byte) []byte { return make([]byte, len(b)) })
		},
		"its only record": func(t *testing.T, folder string) {
			changeFile(t, folder, "A/msgs/1.blk", func(b []byte) []byte { return replacing("payload", "pAyload", 1)(b[:recordSize]) })
		},
		"the folder is gone": func(t *testing.T, folder string) {
			if err := os.RemoveAll(filepath.Join(folder, "jetstream", "$G", "streams", "A", "msgs")); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			folder, server := embeddedStore(t)
			server.Stop()
			damage(t, folder)
			for _, step := range []struct {
				args []string
				code int
			}{
				{[]string{"store", "check", folder}, exitFailure},
				{[]string{"store", "repair", folder, "A", "--server-stopped"}, 0},
				{[]string{"store", "check", folder}, 0},
			} {
				if s := newShell(t, nil); s.run(step.args...) != step.code {
					t.Fatalf("%v does not exit with %d: %s%s", step.args, step.code, s.out.String(), s.errs.String())
				}
			}
		})
	}
}
