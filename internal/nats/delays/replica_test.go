package delays

import (
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/natstest"
)

// describers are the clusters that a stream's description can name, and what follows from relying on it.
var describers = map[string]error{`null`: nil, `{"leader":"n1"}`: nil, `{}`: wire.ErrLeaderless}

// delaysWithCluster returns the delays of a server that describes an empty stream with limits, and then confirms every write.
func delaysWithCluster(t *testing.T, cluster string) *Delays {
	t.Helper()
	nc, d := natstest.StartCoreServer(t, 0), &Delays{Names: names.New("fl", "fl")}
	for subject, answer := range map[string]string{
		"$JS.API.STREAM.INFO.*":        `{"config":{"allow_msg_schedules":true,"max_bytes":1073741824},"total":1,"cluster":` + cluster + `}`,
		d.Names.DelayPrefix("q") + ">": `{"stream":"S","seq":1}`,
	} {
		if _, err := nc.Subscribe(subject, func(m *nats.Msg) { _ = m.Respond([]byte(answer)) }); err != nil {
			t.Fatal(err)
		}
	}
	var err error
	if d.Wire, err = wire.New(nc, "", func(rights.Direction, string) rights.Permission { return rights.Permission{} }); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Wire.Close)
	return d
}

// A replica that is behind sees room that is taken. If a leader is elected before the write arrives, it drops an accepted job for it.
func TestNoJobIsAdmittedOnTheWordOfAReplica(t *testing.T) {
	for cluster, want := range describers {
		d := delaysWithCluster(t, cluster)
		_, err := wire.Await(t.Context(), func(done func(wire.PubAck, error)) {
			d.Write(config.Queue{Name: "q"}, nats.NewMsg(d.Names.DelayPrefix("q")+"job"), time.Now(), done)
		})
		if !errors.Is(err, want) {
			t.Errorf("with cluster %s: got %v, want %v", cluster, err, want)
		}
	}
}

// The mover takes a list for complete, so jobs that a replica lacks would wait for the next sweep.
func TestNoDueJobsAreListedOnTheWordOfAReplica(t *testing.T) {
	for cluster, want := range describers {
		d := delaysWithCluster(t, cluster)
		if _, err := wire.Roughly(d.Wire.Info(t.Context(), d.Names.DelayStream("q"), "", 0)); err != nil { // locates the stream
			t.Fatal(err)
		}
		if err := d.forEachListed(t.Context(), "q", ">", allPages, func(names.Delayed) {}); !errors.Is(err, want) {
			t.Errorf("with cluster %s: got %v, want %v", cluster, err, want)
		}
	}
}
