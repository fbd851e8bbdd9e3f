package wire

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/natstest"
)

// laggingCluster answers for the closed stream S. For a while, it answers one kind of call with "stream not found".
func laggingCluster(t *testing.T, laggingCall string, lag time.Duration) *Wire {
	t.Helper()
	nc, began, lastSeq := natstest.StartCoreServer(t, 0), time.Now(), 0
	if _, err := nc.Subscribe("$JS.API.STREAM.*.S", func(m *nats.Msg) {
		answer := fmt.Sprintf(`{"config":{"name":"S","metadata":{%q:"100"}},"state":{"last_seq":%d}}`, closedKey, lastSeq)
		switch call := strings.Split(m.Subject, ".")[3]; {
		case call == laggingCall && time.Since(began) < lag:
			answer = `{"error":{"code":404,"err_code":10059,"description":"stream not found"}}`
		case call == "PURGE":
			answer, lastSeq = `{"success":true}`, 99
		case call == "UPDATE":
			answer = fmt.Sprintf(`{"config":%s}`, m.Data)
		}
		_ = m.Respond([]byte(answer))
	}); err != nil {
		t.Fatal(err)
	}
	return newWire(t, nc)
}

func TestANewStreamOpensOnceTheMetaLeaderKnowsIt(t *testing.T) {
	for _, call := range []string{"PURGE", "UPDATE"} {
		bubble.Run(t, call, func(t *testing.T) {
			stream, err := laggingCluster(t, call, time.Second).FindOrMake(t.Context(), jetstream.StreamConfig{Name: "S"})
			if err != nil {
				t.Fatal(err)
			}
			if c := stream.CachedInfo().Config; c.FirstSeq != 100 || c.Metadata[closedKey] != "" {
				t.Errorf("the stream is not open at sequence 100: %+v", c)
			}
		})
	}
}

func TestANewStreamThatStaysMissingIsReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := laggingCluster(t, "PURGE", time.Hour)
		began := time.Now()
		_, err := w.FindOrMake(t.Context(), jetstream.StreamConfig{Name: "S"})
		if took := time.Since(began); !errors.Is(err, ErrStreamMissing) || took != AnswerWait {
			t.Errorf("got %v after %v, want a missing stream after %v", err, took, AnswerWait)
		}
	})
}
