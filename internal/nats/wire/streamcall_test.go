package wire

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// electingCluster plays a cluster that drops all requests about streams for a while. Afterwards, only creating and updating find the stream.
func electingCluster(t *testing.T, election time.Duration) *Wire {
	t.Helper()
	nc := bubble.StartNATSWith(t, func(o *server.Options) { o.JetStream = false }).Connect()
	elected := time.Now().Add(election)
	_, err := nc.Subscribe("$JS.API.STREAM.>", func(m *nats.Msg) {
		switch {
		case time.Now().Before(elected):
		case strings.Contains(m.Subject, ".INFO."):
			_ = m.Respond([]byte(`{"error":{"code":404,"err_code":10059}}`))
		default:
			_ = m.Respond([]byte(`{"config":{"name":"S"}}`))
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return newWire(t, nc)
}

func TestRequestsAboutStreamsOutlastAnElection(t *testing.T) {
	cfg := jetstream.StreamConfig{Name: "S", Replicas: 3}
	for name, call := range map[string]func(*Wire, context.Context, jetstream.StreamConfig) (jetstream.Stream, error){
		"look and create": (*Wire).FindOrMake, "create": (*Wire).create, "update": (*Wire).UpdateStream,
	} {
		for _, c := range []struct {
			election, limit, took time.Duration
			err                   error
		}{
			{election: time.Second, limit: time.Minute, took: 5 * time.Second},
			{election: 6 * time.Second, limit: time.Minute, took: 15 * time.Second},
			{election: time.Hour, limit: time.Minute, took: time.Minute, err: context.DeadlineExceeded},
			{election: time.Second, took: 5 * time.Second, err: context.DeadlineExceeded},
		} {
			bubble.Run(t, name, func(t *testing.T) {
				w, ctx := electingCluster(t, c.election), t.Context()
				if c.limit > 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, c.limit)
					defer cancel()
				}
				began := time.Now()
				if _, err := call(w, ctx, cfg); !errors.Is(err, c.err) || time.Since(began) != c.took {
					t.Errorf("%+v: %v after %v", c, err, time.Since(began))
				}
			})
		}
	}
}
