package broker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// What this identity may not make is told in the server's words, and not after a wait for an answer that never comes.
func TestWhoMayNotMakeStreamsIsTold(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newExternalServer(t, func(o *server.Options) {
			o.Users = []*server.User{
				{Username: "admin", Password: "admin"},
				{Username: "weak", Password: "weak", Permissions: &server.Permissions{Publish: &server.SubjectPermission{
					Deny: []string{"$JS.API.STREAM.CREATE.>", "$JS.API.STREAM.UPDATE.>", "$JS.API.STREAM.INFO.FL_J_hidden"},
				}}},
			}
		})
		s.user = "admin:admin@"
		strong := s.rig(nil)
		s.user = "weak:weak@"
		named := func(name string) config.Queue { return definition(func(q *config.Queue) { q.Name = name }) }
		weak, err := Connect(testContext(t), Options{
			NATS: s.options().NATS, InProcess: s, Bucket: "fairlead", Agent: "weak", Logger: hclog.NewNullLogger(),
			Queues: []config.Queue{strong.q, named("fresh"), named("hidden")},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(weak.Close)
		changed := strong.q
		changed.Limits.MaxMessages = 7
		for subject, err := range map[string]error{
			"STREAM.CREATE.FL_J_fresh":  weak.Streams.Ensure(testContext(t), named("fresh")),
			"STREAM.INFO.FL_J_hidden":   weak.Streams.Ensure(testContext(t), named("hidden")),
			"STREAM.UPDATE.FL_Q_orders": weak.Streams.Ensure(testContext(t), changed),
		} {
			if !errors.Is(err, nats.ErrPermissionViolation) || !strings.Contains(err.Error(), subject) {
				t.Errorf("%s: %v", subject, err)
			}
			setup := !strings.HasPrefix(subject, "STREAM.INFO.")
			if told := strings.Contains(fmt.Sprint(err), `"fairlead permissions --setup"`); told != setup {
				t.Errorf("%s: it names the list of what setting up needs: %t: %v", subject, told, err)
			}
		}
		if err := weak.Streams.Ensure(testContext(t), strong.q); err != nil {
			t.Errorf("a stream that is as it should be: %v", err)
		}
	})
}

// Permissions that were written for another nats.prefix allow the requests, but not their responses.
func TestWhoMayNotReceiveResponsesIsTold(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newExternalServer(t, func(o *server.Options) {
			o.Users = []*server.User{{Username: "deaf", Password: "deaf", Permissions: &server.Permissions{
				Subscribe: &server.SubjectPermission{Allow: []string{"_INBOX.other.>"}},
			}}}
		})
		s.user = "deaf:deaf@"
		q := definition(func(*config.Queue) {})
		c, err := Connect(testContext(t), Options{
			NATS: s.options().NATS, InProcess: s, Bucket: "fairlead", Agent: "deaf", Logger: hclog.NewNullLogger(), Queues: []config.Queue{q},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		list := func() error { return c.Wire().API(testContext(t), wire.AnswerWait, "STREAM.NAMES", nil, new(any)) }
		c.Bucket().Start()
		time.Sleep(2 * time.Minute) // other denials are forgotten by then
		if missing := c.Missing(); len(missing) != 1 || !strings.Contains(missing[0], `subscribe to "_INBOX.fl.>"`) {
			t.Errorf("the missing permissions are %q", missing)
		}
		for _, err := range []error{list(), c.Streams.Ensure(testContext(t), q), c.Bucket().Blind()} {
			text := fmt.Sprint(err)
			if !errors.Is(err, wire.ErrUnavailable) || !strings.Contains(text, `subscribe to "_INBOX.fl.>"`) || strings.Contains(text, "not reachable") {
				t.Errorf("the error is %v", err)
			}
			if errors.Is(err, nats.ErrPermissionViolation) {
				t.Errorf("the error claims that the request itself was denied: %v", err)
			}
		}
		c.Wire().Disconnected() // the next connection may have other permissions
		if err := list(); !errors.Is(err, context.DeadlineExceeded) || strings.Contains(err.Error(), "permission") {
			t.Errorf("after a lost connection, the error is %v", err)
		}
	})
}
