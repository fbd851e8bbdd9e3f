package harness

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// Publisher returns a function that publishes a message directly to JetStream, without an agent, and waits for the
// acknowledgement.
func (s *NATSServer) Publisher() func(subject, data string, headers ...string) {
	s.T.Helper()
	js, err := jetstream.New(s.Connect())
	if err != nil {
		s.T.Fatal(err)
	}
	return func(subject, data string, headers ...string) {
		s.T.Helper()
		m := &nats.Msg{Subject: subject, Data: []byte(data), Header: nats.Header{}}
		for i := 0; i+1 < len(headers); i += 2 {
			m.Header.Set(headers[i], headers[i+1])
		}
		if _, err := js.PublishMsg(s.T.Context(), m); err != nil {
			s.T.Fatalf("publish on %q: %v", subject, err)
		}
	}
}

// Flood publishes n messages directly to JetStream, asynchronously, and waits until all are stored. The functions
// subject and data build message i.
func (s *NATSServer) Flood(n int, subject, data func(i int) string) {
	s.T.Helper()
	js, err := jetstream.New(s.Connect(), jetstream.WithPublishAsyncMaxPending(4000))
	if err != nil {
		s.T.Fatal(err)
	}
	futures := make([]jetstream.PubAckFuture, n)
	for i := range n {
		if futures[i], err = js.PublishAsync(subject(i), []byte(data(i)), jetstream.WithStallWait(time.Minute)); err != nil {
			s.T.Fatal(err)
		}
	}
	select {
	case <-js.PublishAsyncComplete():
	case <-time.After(2 * time.Minute):
		s.T.Fatal("the server did not confirm all within two minutes")
	}
	for i, f := range futures {
		select {
		case err := <-f.Err():
			s.T.Fatalf("message %d was not stored: %v", i, err)
		default:
		}
	}
}

// Subjects returns the sorted subjects on which a stream holds messages.
func (s *NATSServer) Subjects(stream string) []string {
	s.T.Helper()
	js, err := jetstream.New(s.Connect())
	if err != nil {
		s.T.Fatal(err)
	}
	st, err := js.Stream(s.T.Context(), stream)
	if err != nil {
		s.T.Fatal(err)
	}
	info, err := st.Info(s.T.Context(), jetstream.WithSubjectFilter(">"))
	if err != nil {
		s.T.Fatal(err)
	}
	return slices.Sorted(maps.Keys(info.State.Subjects))
}

// AwaitStored waits until a stream holds exactly n messages.
func (s *NATSServer) AwaitStored(stream string, n uint64) {
	s.T.Helper()
	o := s.Operator()
	Eventually(s.T, fmt.Sprint(stream, " holds ", n, " messages"), Timeout, func() bool {
		var state struct{ Messages uint64 }
		m, err := o.Conn.Request("$JS.API.STREAM.INFO."+stream, nil, time.Second)
		var answer struct{ State json.RawMessage }
		return err == nil && json.Unmarshal(m.Data, &answer) == nil && json.Unmarshal(answer.State, &state) == nil && state.Messages == n
	})
}

// CreateStream creates a plain stream, such as another application might own.
func (s *NATSServer) CreateStream(name string, subjects ...string) {
	s.T.Helper()
	js, err := jetstream.New(s.Connect())
	if err != nil {
		s.T.Fatal(err)
	}
	if _, err := js.CreateStream(s.T.Context(), jetstream.StreamConfig{Name: name, Subjects: subjects}); err != nil {
		s.T.Fatal(err)
	}
}

// StoredIn returns how many messages a stream holds.
func (s *NATSServer) StoredIn(stream string) uint64 {
	s.T.Helper()
	found, err := s.JetStream().Stream(s.T.Context(), stream)
	if err != nil {
		s.T.Fatalf("stream %s: %v", stream, err)
	}
	return found.CachedInfo().State.Msgs
}

// JournalState replays the journal of the queue that is stored in stream. The state is empty if the stream is not a
// queue's, or has no journal.
func (s *NATSServer) JournalState(stream string) *journal.State {
	s.T.Helper()
	js, err := jetstream.New(s.Connect())
	if err != nil {
		s.T.Fatal(err)
	}
	queue, ok := strings.CutPrefix(stream, "FL_Q_")
	st, err := js.Stream(s.T.Context(), "FL_J_"+queue)
	if !ok || errors.Is(err, jetstream.ErrStreamNotFound) {
		return journal.NewState()
	}
	if err != nil {
		s.T.Fatal(err)
	}
	var entries []journal.Entry
	info := st.CachedInfo().State
	for seq := info.FirstSeq; info.Msgs > 0 && seq <= info.LastSeq; seq++ {
		m, err := st.GetMsg(s.T.Context(), seq)
		if err != nil {
			s.T.Fatal(err)
		}
		r, err := journal.Decode(m.Data)
		if err != nil {
			s.T.Fatal(err)
		}
		entries = append(entries, journal.Entry{Seq: seq, Record: r})
	}
	state, err := journal.Replay(entries)
	if err != nil {
		s.T.Fatal(err)
	}
	return state
}
