package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// queuesNeedingAllRights are queues that need every kind of permission.
func queuesNeedingAllRights() []config.Queue {
	return []config.Queue{
		definition(func(q *config.Queue) { q.ConcurrencyPerKey, q.DeadLetters.Enabled = 2, true }),
		definition(func(q *config.Queue) { q.Name, q.SingleActiveConsumer, q.FairShare.Enabled = "strict", true, false }),
	}
}

func allowed(list []rights.Permission) *server.Permissions {
	p := &server.Permissions{Publish: &server.SubjectPermission{}, Subscribe: &server.SubjectPermission{}}
	for _, one := range list {
		if one.Direction == rights.Subscribe {
			p.Subscribe.Allow = append(p.Subscribe.Allow, one.Subject)
		} else {
			p.Publish.Allow = append(p.Publish.Allow, one.Subject)
		}
	}
	return p
}

// With all permissions but one, the check says which one is missing, and nothing else; with all of them, nothing.
func TestCheckAccessNamesEachMissingPermission(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		all := rights.OfAgent(names.New("fl", "fairlead"), queuesNeedingAllRights())
		if len(all) < 50 {
			t.Fatalf("only %d permissions", len(all))
		}
		s := newExternalServer(t, func(o *server.Options) {
			o.Users = []*server.User{{Username: "admin", Password: "admin"}, {Username: "all", Password: "all", Permissions: allowed(all)}}
			for i := range all {
				name := fmt.Sprint("without", i)
				o.Users = append(o.Users, &server.User{Username: name, Password: name, Permissions: allowed(slices.Delete(slices.Clone(all), i, i+1))})
			}
		})
		s.user = "admin:admin@"
		owner := connect(t, s.options())
		if err := owner.Streams.EnsureBucket(testContext(t), config.Coordination{}); err != nil {
			t.Fatal(err)
		}
		for _, q := range queuesNeedingAllRights() {
			if err := owner.Streams.Ensure(testContext(t), q); err != nil {
				t.Fatal(err)
			}
		}
		check := func(user string) []string {
			s.user = user + ":" + user + "@"
			o := s.options()
			o.Queues = queuesNeedingAllRights()
			c := connect(t, o)
			defer c.Close()
			return c.CheckAccess(testContext(t), queuesNeedingAllRights())
		}
		if problems := check("all"); problems != nil {
			t.Errorf("with all permissions: %q", problems)
		}
		for i, missing := range all {
			problems := check(fmt.Sprint("without", i))
			if len(problems) != 1 || !strings.Contains(problems[0], `allow it`) || !strings.Contains(problems[0], strings.TrimRight(missing.Subject, ".*>")) {
				t.Errorf("without %v %s, problems are %q", missing.Direction, missing.Subject, problems)
			}
		}
	})
}
