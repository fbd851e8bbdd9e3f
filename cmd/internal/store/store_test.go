package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const messages = 300

func payload(i int) []byte {
	noise := make([]byte, 100)
	_, _ = rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}).Read(noise)
	return slices.Concat(fmt.Appendf(nil, "message-%04d ", i), bytes.Repeat([]byte("filler"), 5000), noise)
}

// withServer runs a server on a store while use runs.
func withServer(t *testing.T, folder string, use func(jetstream.JetStream)) {
	t.Helper()
	s, err := server.NewServer(&server.Options{JetStream: true, StoreDir: folder, DontListen: true, NoSigs: true})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	defer s.WaitForShutdown()
	defer s.Shutdown()
	if !s.ReadyForConnections(time.Minute) {
		t.Fatal("the server did not start")
	}
	nc, err := nats.Connect("", nats.InProcessServer(s))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	js, _ := jetstream.New(nc, jetstream.WithDefaultTimeout(time.Minute))
	use(js)
}

// writeTestStream returns a stream that the real server has written: compressed blocks and an open one, with and without headers, and with a
// deleted and an overwritten message.
func writeTestStream(t *testing.T) (folder string, s Stream) {
	t.Helper()
	folder = t.TempDir()
	withServer(t, folder, func(js jetstream.JetStream) {
		stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "S", Subjects: []string{"s"}, Compression: jetstream.S2Compression})
		for i := 1; i <= messages && err == nil; i++ {
			m := &nats.Msg{Subject: "s", Data: payload(i)}
			if i%2 == 0 {
				m.Header = nats.Header{"Some": {"header"}}
			}
			_, err = js.PublishMsg(t.Context(), m)
		}
		if err != nil || stream.DeleteMsg(t.Context(), 5) != nil || stream.SecureDeleteMsg(t.Context(), 6) != nil {
			t.Fatal("filling the stream: ", err)
		}
	})
	return folder, onlyStream(t, folder)
}

func onlyStream(t *testing.T, folder string) Stream {
	t.Helper()
	streams, err := Find(folder)
	if err != nil || len(streams) != 1 || len(streams[0].Blocks) < 2 || streams[0].Replicas != 1 {
		t.Fatalf("found %+v, %v", streams, err)
	}
	return streams[0]
}

func flipBit(t *testing.T, file string, offset func(content []byte) int) {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	content[offset(content)] ^= 1
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestTheServersOwnFilesAreIntact(t *testing.T) {
	_, s := writeTestStream(t)
	for _, block := range s.Blocks {
		if d, err := s.Check(block); d != nil || err != nil {
			t.Errorf("block %d counts as damaged: %v", block, err)
		}
	}
}

func TestARepairCostsOnlyWhatIsDamaged(t *testing.T) {
	at := func(text string, shift int) func([]byte) int {
		return func(content []byte) int { return bytes.Index(content, []byte(text)) + shift }
	}
	original, _ := writeTestStream(t)
	const lengthField = -len("s") - recordHeaderSize // of a record without headers, from its payload
	for name, c := range map[string]struct {
		compressed bool
		offset     func([]byte) int
		lost       int
	}{
		"a payload":            {false, at("message-0297", 20), 1},
		"a record's length":    {false, at("message-0297", lengthField+1), 1},
		"the last message":     {false, at("message-0300", 20), 1},
		"the block's mark":     {true, at(blockMagic, 0), 0},
		"the stream's mark":    {true, at(streamMagic, 5), 0},
		"a chunk's length":     {true, at(streamMagic, len(streamMagic)+2), 0},
		"a chunk's checksum":   {true, at(streamMagic, len(streamMagic)+chunkHeaderSize), 0},
		"a compressed payload": {true, func(content []byte) int { return len(content) - checksumSize - 2 }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			folder := t.TempDir()
			if err := os.CopyFS(folder, os.DirFS(original)); err != nil {
				t.Fatal(err)
			}
			s := onlyStream(t, folder)
			block := s.Blocks[len(s.Blocks)-1]
			if c.compressed {
				block = s.Blocks[0]
			}
			flipBit(t, s.file(block), c.offset)
			damaged, _ := os.ReadFile(s.file(block))
			d, err := s.Check(block)
			if d == nil || err != nil || len(d.Gaps) != c.lost {
				t.Fatalf("the check does not find %d gaps: %v", c.lost, err)
			}
			kept, err := s.Repair(d)
			if copied, _ := os.ReadFile(kept); err != nil || !bytes.Equal(copied, damaged) {
				t.Fatalf("the original is not kept: %v", err)
			}
			if d, err := s.Check(block); d != nil || err != nil {
				t.Fatalf("it is still damaged: %v", err)
			}
			withServer(t, folder, func(js jetstream.JetStream) {
				stream, err := js.Stream(t.Context(), "S")
				if err != nil {
					t.Fatal(err)
				}
				readable := 0
				for i := 1; i <= messages; i++ {
					if m, _ := stream.GetMsg(t.Context(), uint64(i)); m != nil && bytes.Equal(m.Data, payload(i)) {
						readable++
					}
				}
				if want := messages - 2 - c.lost; readable != want || stream.CachedInfo().State.Msgs != uint64(want) {
					t.Errorf("%d messages can be read and %d are counted, want %d", readable, stream.CachedInfo().State.Msgs, want)
				}
			})
		})
	}
}

func TestStreamsThatMustNotBeRewritten(t *testing.T) {
	for _, s := range []Stream{{Name: "S", Encrypted: true}, {Name: "S", Replicas: 3}, {Name: "S"}} {
		if _, err := s.Repair(&Damage{}); err == nil || !strings.Contains(err.Error(), "stream S") {
			t.Errorf("%+v: got %v", s, err)
		}
	}
}
