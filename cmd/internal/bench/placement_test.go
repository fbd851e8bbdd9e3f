package bench

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// youngCluster finds too few servers for a stream until a given time.
type youngCluster struct {
	jetstream.JetStream
	completeAt time.Time
}

func (c youngCluster) CreateStream(context.Context, jetstream.StreamConfig) (jetstream.Stream, error) {
	if time.Now().Before(c.completeAt) {
		return nil, &jetstream.APIError{Code: 400, ErrorCode: noSuitablePeers, Description: "no suitable peers for placement, peer offline"}
	}
	return nil, nil
}

func TestAStreamWaitsForAServerThatSeemsOffline(t *testing.T) {
	for offline, created := range map[time.Duration]bool{10 * time.Second: true, 2 * stallTimeout: false} {
		synctest.Test(t, func(t *testing.T) {
			s := &servers{js: youngCluster{completeAt: time.Now().Add(offline)}}
			if err := s.createStream(t.Context(), jetstream.StreamConfig{Replicas: 3}); (err == nil) != created {
				t.Errorf("with a server offline for %v: %v", offline, err)
			}
		})
	}
}
