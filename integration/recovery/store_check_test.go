//go:build long

package recovery

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A checkedStore is a server with the stream S, whose blocks hold about 30 messages each.
type checkedStore struct {
	*harness.NATSServer
	js     jetstream.JetStream
	stream jetstream.Stream
}

func newCheckedStore(t *testing.T, server *harness.NATSServer) *checkedStore {
	s := &checkedStore{NATSServer: server}
	var err error
	s.js, err = jetstream.New(server.Connect(), jetstream.WithDefaultTimeout(harness.Timeout))
	s.must(err)
	s.stream = s.create(jetstream.StreamConfig{Name: "S", Subjects: []string{"s.*"}, Compression: jetstream.S2Compression})
	return s
}

func (s *checkedStore) must(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}

// create makes a stream whose size limit gives it the smallest blocks.
func (s *checkedStore) create(c jetstream.StreamConfig) jetstream.Stream {
	s.T.Helper()
	c.MaxBytes = 120_000
	stream, err := s.js.CreateStream(s.T.Context(), c)
	s.must(err)
	return stream
}

// fill publishes messages of 1 kB, and returns the sequence of the first.
func (s *checkedStore) fill(subject string, n int) (first uint64) {
	s.T.Helper()
	for i := range n {
		ack, err := s.js.Publish(s.T.Context(), subject, []byte(strings.Repeat(rand.Text(), 40)))
		s.must(err)
		if i == 0 {
			first = ack.Sequence
		}
	}
	return first
}

// resume starts the server, and connects again without waiting for the old connection's next attempt.
func (s *checkedStore) resume() {
	s.T.Helper()
	s.js.Conn().Close()
	s.Start()
	var err error
	s.js, err = jetstream.New(s.Connect(), jetstream.WithDefaultTimeout(harness.Timeout))
	s.must(err)
	s.stream, err = s.js.Stream(s.T.Context(), "S")
	s.must(err)
}

func (s *checkedStore) stopCleanly() {
	s.Signal(harness.SIGTERM)
	s.Wait(harness.Timeout)
}

// wantStore runs a store command, and expects an exit code and some texts.
func wantStore(t *testing.T, code int, args []string, texts ...string) {
	t.Helper()
	stdout, stderr, got := harness.Command(t, nil, append([]string{"store"}, args...)...)
	if got != code {
		t.Fatalf("store %v exits with %d, want %d: %s%s", args, got, code, stdout, stderr)
	}
	harness.WantMentions(t, "store "+args[0], stdout+stderr, texts...)
}

func (s *checkedStore) check(code int, texts ...string) {
	s.T.Helper()
	wantStore(s.T, code, []string{"check", s.Dir}, texts...)
}

func (s *checkedStore) repair(code int, texts ...string) {
	s.T.Helper()
	wantStore(s.T, code, []string{"repair", s.Dir, "S", "--server-stopped"}, texts...)
}

// removals are the ways in which a server drops whole blocks. Each begins with 100 messages in S, of which the middle 70 are on s.middle.
var removals = map[string]func(s *checkedStore, first uint64){
	"nothing": func(*checkedStore, uint64) {},
	"a purge": func(s *checkedStore, _ uint64) { s.must(s.stream.Purge(s.T.Context())) },
	"a purge up to a sequence": func(s *checkedStore, first uint64) {
		s.must(s.stream.Purge(s.T.Context(), jetstream.WithPurgeSequence(first+70)))
	},
	"a purge by subject": func(s *checkedStore, _ uint64) {
		s.must(s.stream.Purge(s.T.Context(), jetstream.WithPurgeSubject("s.middle")))
	},
	"deletes in the middle": func(s *checkedStore, first uint64) {
		for seq := first + 15; seq < first+85; seq++ {
			s.must(s.stream.DeleteMsg(s.T.Context(), seq))
		}
	},
	"erasures from the end": func(s *checkedStore, first uint64) {
		for seq := first + 99; seq >= first+50; seq-- {
			s.must(s.stream.SecureDeleteMsg(s.T.Context(), seq))
		}
	},
	"the size limit": func(s *checkedStore, _ uint64) { s.fill("s.more", 100) },
	"an age limit": func(s *checkedStore, _ uint64) {
		c := s.stream.CachedInfo().Config
		c.MaxAge, c.Duplicates = 100*time.Millisecond, 100*time.Millisecond
		_, err := s.js.UpdateStream(s.T.Context(), c)
		s.must(err)
		s.AwaitStored("S", 0)
	},
}

func TestStoreCheckRaisesNoFalseAlarm(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	harness.OnEachServer(t, func(t *testing.T, server *harness.NATSServer) {
		s := newCheckedStore(t, server)
		s.create(jetstream.StreamConfig{Name: "UNUSED"})
		s.create(jetstream.StreamConfig{Name: "NUMBERED", FirstSeq: 1000})
		for name, remove := range removals {
			for _, stop := range []func(){func() { s.Kill() }, s.stopCleanly} {
				t.Log("after", name)
				s.must(s.js.DeleteStream(t.Context(), "S"))
				s.create(jetstream.StreamConfig{Name: "S", Subjects: []string{"s.*"}, Compression: jetstream.S2Compression})
				first := s.fill("s.ends", 15)
				s.fill("s.middle", 70)
				s.fill("s.ends", 15)
				s.stopCleanly() // the index now lists all blocks
				s.resume()
				remove(s, first)
				stop()
				s.check(0, " 0 damaged")
				s.resume()
			}
		}
	})
}

func TestStoreCheckFindsLostFiles(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	empty := func(file string) error { return os.Truncate(file, 0) }
	harness.OnEachServer(t, func(t *testing.T, server *harness.NATSServer) {
		s := newCheckedStore(t, server)
		s.must(s.stream.DeleteMsg(t.Context(), s.fill("s.a", 100)+3))
		s.stopCleanly()
		blocks := blockFiles(s.NATSServer, "S")
		stream := filepath.Dir(filepath.Dir(blocks[0]))
		harness.Equal(t, "blocks", len(blocks), 4)
		intact := harness.TempDir(t)
		s.must(os.CopyFS(intact, os.DirFS(stream)))
		for _, c := range []struct {
			file   string
			damage func(string) error
			says   string
			left   uint64 // messages
		}{
			{blocks[0], empty, "is empty; the server last counted 28 messages", 71},
			{blocks[1], empty, "is empty; the server last counted 29 messages", 70},
			{blocks[3], empty, "is empty; the server last counted 13 messages", 87}, // with the deletion, which is undone
			{blocks[0], os.Remove, "is missing; the server last counted 28 messages", 71},
			{blocks[1], os.Remove, "is missing; the server last counted 29 messages", 70},
			{blocks[3], os.Remove, "is missing; the server last counted 13 messages", 87},
			{filepath.Join(stream, "meta.sum"), empty, "does not load the stream", 99},
			{filepath.Join(stream, "meta.sum"), os.Remove, "does not load the stream", 99},
		} {
			s.must(os.RemoveAll(stream))
			s.must(os.CopyFS(stream, os.DirFS(intact)))
			s.must(c.damage(c.file))
			s.check(1, "S is damaged in "+c.file, c.says, " 1 damaged")
			s.repair(0, "repaired "+c.file)
			s.check(0)
			s.resume()
			harness.Equal(t, c.file+": messages", s.stream.CachedInfo().State.Msgs, c.left)
			harness.Equal(t, c.file+": the next sequence", s.fill("s.a", 1), 101)
			s.stopCleanly()
		}
	})
}

// A server that is killed in its first two minutes has written no index.
func TestStoreCheckFindsAnEmptiedBlockAfterACrash(t *testing.T) {
	harness.Parallel(t)
	s := newCheckedStore(t, harness.StartNATS(t))
	s.fill("s.a", 100)
	s.Kill()
	s.check(0)
	loseBlock(t, blockFiles(s.NATSServer, "S")[1])
	s.check(1, "the block is empty")
}
