package broker

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

func TestReconnectsAfterAnUnknownServerError(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newExternalServer(t)
		r := s.rig(nil)
		r.publish(0, "a", "before")
		r.finish()
		first := r.wire.NC.Current()
		lowered := *bubble.OptionsOf(s.NATS)
		lowered.MaxPayload = 256 << 10
		if err := bubble.ServerOf(s.NATS).ReloadOptions(&lowered); err != nil {
			t.Fatal(err)
		}
		until(t, "the new limit is known", func() bool {
			_, err := r.Publish(testContext(t), r.q, Publication{Data: make([]byte, 512<<10)})
			return errors.Is(err, wire.ErrTooLarge)
		})
		if !first.IsClosed() || r.Connection().Reconnects != 1 {
			t.Errorf("closed: %v, %+v", first.IsClosed(), r.Connection())
		}
		r.publish(0, "a", "after")
		if m := r.finish(); string(m.Data) != "after" {
			t.Errorf("got %q", m.Data)
		}
		if _, err := r.Bucket().Put(testContext(t), "sync", nil); err != nil {
			t.Error(err)
		}
	})
}

func TestRotatedSecretsAreReread(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, user := range []string{"", "agent"} {
			file := filepath.Join(t.TempDir(), "secret")
			rotate := func(o *server.Options, secret string) {
				if err := os.WriteFile(file, []byte(secret), 0o600); err != nil {
					t.Fatal(err)
				}
				if user == "" {
					o.Authorization = secret
				} else {
					o.Username, o.Password = user, secret
				}
			}
			s := newExternalServer(t, func(o *server.Options) { rotate(o, "old") })
			o := s.options()
			o.NATS.TokenFile = file
			if user != "" {
				o.NATS.User, o.NATS.PasswordFile, o.NATS.TokenFile = user, file, ""
			}
			c := connect(t, o)
			s.clients = append(s.clients, c)
			s.stop()
			rotate(bubble.OptionsOf(s.NATS), "new")
			s.start()
			until(t, "the agent has signed in again", c.Connected)
		}
	})
}
