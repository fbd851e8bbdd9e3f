package bench

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

func TestNoAddressAvoidsTheRoundTrip(t *testing.T) {
	var all []*server.Options
	b := &bench{Dir: t.TempDir(), RTT: time.Millisecond, StartServer: func(args ...string) (func(), error) {
		o, err := server.ConfigureOptions(flag.NewFlagSet("", flag.ContinueOnError), args[2:], nil, nil, nil)
		all = append(all, o)
		return func() {}, err
	}}
	s := &servers{}
	defer s.stop()
	if err := b.startServers(s, 3); err != nil {
		t.Fatal(err)
	}
	var direct []string
	known := []string{strings.TrimPrefix(s.url, "nats://")}
	for _, o := range all {
		if !o.Cluster.NoAdvertise || o.Cluster.Advertise == "" || len(o.Routes) != 2 {
			t.Fatalf("the cluster is %+v, with the routes %v", o.Cluster, o.Routes)
		}
		direct = append(direct, fmt.Sprint("127.0.0.1:", o.Port), fmt.Sprint("127.0.0.1:", o.Cluster.Port))
		known = append(known, o.Cluster.Advertise, o.Routes[0].Host, o.Routes[1].Host)
	}
	for _, address := range known {
		if slices.Contains(direct, address) {
			t.Errorf("%s is not a proxy", address)
		}
	}
}

func TestSlowSyncsSayThatStraceIsMissing(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if _, err := SlowSyncs(t.Context(), time.Millisecond); err == nil || !strings.Contains(err.Error(), "strace is not on the PATH") {
		t.Errorf("got %v", err)
	}
}
