package socket

import (
	"context"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// oneTenant is an agent all of whose jobs belong to the tenant "looked up".
type oneTenant struct{ Administration }

func (oneTenant) FollowJob(_ context.Context, _ *config.Queue, _ *api.JobWait, _ time.Duration, done func(*api.Job, error)) {
	done(&api.Job{Key: "looked up"}, nil)
}

func TestATenantGetsHalfOfTheWaits(t *testing.T) {
	const limit = 80
	for name, c := range map[string]struct {
		shared bool
		key    *string
		want   map[string]int64
	}{
		"a named tenant": {true, new("named"), map[string]int64{"named": limit / 2}},
		"an unnamed one": {true, nil, map[string]int64{"looked up": (limit - limit/8) / 2}}, // the first waits need no lookup
		"without shares": {false, new("named"), map[string]int64{}},
	} {
		x, shares := &exchange{Server: new(Server), queue: &config.Queue{FairShare: config.FairShare{Storage: c.shared}}}, newWaitShares(limit)
		x.Admin = oneTenant{}
		var releases []func()
		for range limit {
			if release, ok := x.admitWait(t.Context(), shares, &api.JobWait{Key: c.key}); ok {
				releases = append(releases, release)
			}
		}
		expect.Equal(t, name, shares.held, c.want)
		for _, release := range releases {
			release()
		}
		expect.Equal(t, "the shares after all waits have ended", shares, newWaitShares(limit))
	}
}
