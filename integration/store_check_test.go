package integration

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// A checkedStore is a server with the stream S, whose blocks hold about 30 messages each.
type checkedStore struct {
	*natsServer
	js     jetstream.JetStream
	stream jetstream.Stream
}

func newCheckedStore(t *testing.T, server *natsServer) *checkedStore {
	s := &checkedStore{natsServer: server}
	var err error
	s.js, err = jetstream.New(server.connect(), jetstream.WithDefaultTimeout(patience))
	s.must(err)
	s.stream = s.create(jetstream.StreamConfig{Name: "S", Subjects: []string{"s.*"}, Compression: jetstream.S2Compression})
	return s
}

func (s *checkedStore) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// create makes a stream whose size limit gives it the smallest blocks.
func (s *checkedStore) create(c jetstream.StreamConfig) jetstream.Stream {
	s.t.Helper()
	c.MaxBytes = 120_000
	stream, err := s.js.CreateStream(s.t.Context(), c)
	s.must(err)
	return stream
}

// fill publishes messages of 1 kB, and returns the sequence of the first.
func (s *checkedStore) fill(subject string, n int) (first uint64) {
	s.t.Helper()
	for i := range n {
		ack, err := s.js.Publish(s.t.Context(), subject, []byte(strings.Repeat(rand.Text(), 40)))
		s.must(err)
		if i == 0 {
			first = ack.Sequence
		}
	}
	return first
}

// resume starts the server, and connects again without waiting for the old connection's next attempt.
func (s *checkedStore) resume() {
	s.t.Helper()
	s.js.Conn().Close()
	s.start()
	var err error
	s.js, err = jetstream.New(s.connect(), jetstream.WithDefaultTimeout(patience))
	s.must(err)
	s.stream, err = s.js.Stream(s.t.Context(), "S")
	s.must(err)
}

func (s *checkedStore) stopCleanly() {
	s.signal(sigterm)
	s.wait(patience)
}

// wantStore runs a store command, and expects an exit code and some texts.
func wantStore(t *testing.T, code int, args []string, texts ...string) {
	t.Helper()
	stdout, stderr, got := command(t, nil, append([]string{"store"}, args...)...)
	if got != code {
		t.Fatalf("store %v exits with %d, want %d: %s%s", args, got, code, stdout, stderr)
	}
	mentions(t, "store "+args[0], stdout+stderr, texts...)
}

func (s *checkedStore) check(code int, texts ...string) {
	s.t.Helper()
	wantStore(s.t, code, []string{"check", s.dir}, texts...)
}

func (s *checkedStore) repair(code int, texts ...string) {
	s.t.Helper()
	wantStore(s.t, code, []string{"repair", s.dir, "S", "--server-stopped"}, texts...)
}

// removals are the ways in which a server drops whole blocks. Each begins with 100 messages in S, of which the middle 70 are on s.middle.
var removals = map[string]func(s *checkedStore, first uint64){
	"nothing": func(*checkedStore, uint64) {},
	"a purge": func(s *checkedStore, _ uint64) { s.must(s.stream.Purge(s.t.Context())) },
	"a purge up to a sequence": func(s *checkedStore, first uint64) {
		s.must(s.stream.Purge(s.t.Context(), jetstream.WithPurgeSequence(first+70)))
	},
	"a purge by subject": func(s *checkedStore, _ uint64) {
		s.must(s.stream.Purge(s.t.Context(), jetstream.WithPurgeSubject("s.middle")))
	},
	"deletes in the middle": func(s *checkedStore, first uint64) {
		for seq := first + 15; seq < first+85; seq++ {
			s.must(s.stream.DeleteMsg(s.t.Context(), seq))
		}
	},
	"erasures from the end": func(s *checkedStore, first uint64) {
		for seq := first + 99; seq >= first+50; seq-- {
			s.must(s.stream.SecureDeleteMsg(s.t.Context(), seq))
		}
	},
	"the size limit": func(s *checkedStore, _ uint64) { s.fill("s.more", 100) },
	"an age limit": func(s *checkedStore, _ uint64) {
		c := s.stream.CachedInfo().Config
		c.MaxAge, c.Duplicates = 100*time.Millisecond, 100*time.Millisecond
		_, err := s.js.UpdateStream(s.t.Context(), c)
		s.must(err)
		s.awaitStored("S", 0)
	},
}

func TestStoreCheckRaisesNoFalseAlarm(t *testing.T) {
	slow(t)
	t.Parallel()
	onEachServer(t, func(t *testing.T, server *natsServer) {
		s := newCheckedStore(t, server)
		s.create(jetstream.StreamConfig{Name: "UNUSED"})
		s.create(jetstream.StreamConfig{Name: "NUMBERED", FirstSeq: 1000})
		for name, remove := range removals {
			for _, stop := range []func(){func() { s.kill() }, s.stopCleanly} {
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
	slow(t)
	t.Parallel()
	empty := func(file string) error { return os.Truncate(file, 0) }
	onEachServer(t, func(t *testing.T, server *natsServer) {
		s := newCheckedStore(t, server)
		s.must(s.stream.DeleteMsg(t.Context(), s.fill("s.a", 100)+3))
		s.stopCleanly()
		blocks := s.blocks("S")
		stream := filepath.Dir(filepath.Dir(blocks[0]))
		equal(t, "blocks", len(blocks), 4)
		intact := folder(t)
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
			equal(t, c.file+": messages", s.stream.CachedInfo().State.Msgs, c.left)
			equal(t, c.file+": the next sequence", s.fill("s.a", 1), 101)
			s.stopCleanly()
		}
	})
}

// A server that is killed in its first two minutes has written no index.
func TestStoreCheckFindsAnEmptiedBlockAfterACrash(t *testing.T) {
	t.Parallel()
	s := newCheckedStore(t, startNATS(t))
	s.fill("s.a", 100)
	s.kill()
	s.check(0)
	loseBlock(t, s.blocks("S")[1])
	s.check(1, "the block is empty")
}
