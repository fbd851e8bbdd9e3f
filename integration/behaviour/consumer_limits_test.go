//go:build long

package behaviour

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

const (
	// twoConsumers stands in for the server's default of 1,000 on each stream.
	twoConsumers = "jetstream: {limits: {default_max_consumers: 2}}\n"
	fleetQueues  = "queues: [{name: q}]\n"
)

func limitBucketConsumers(s *harness.NATSServer, limit int) {
	s.T.Helper()
	js := s.JetStream()
	stream, err := js.Stream(s.T.Context(), "KV_fairlead")
	if err == nil {
		config := stream.CachedInfo().Config
		config.MaxConsumers = limit
		_, err = js.UpdateStream(s.T.Context(), config)
	}
	if err != nil {
		s.T.Fatal(err)
	}
}

// runRefused starts an agent that gets no consumer, and expects advice in its status and its log.
func runRefused(i harness.Identity, t *testing.T, advice string) {
	t.Helper()
	a := i.Run(t)
	harness.Eventually(t, "the agent says: "+advice, harness.Timeout, func() bool {
		return strings.Contains(a.MustRun("status"), advice) && strings.Contains(a.Stderr.String(), advice)
	})
	harness.Equal(t, "ready", i.IsReady(), false)
}

func TestAMixedFleetOutgrowsTheDefaultConsumerLimit(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	old := harness.ReleasedAgent(t, harness.PreviousRelease)
	for name, binaries := range map[string][]string{"new bucket": {harness.Fairlead, old, old, harness.Fairlead}, "old bucket": {old, old, harness.Fairlead, old}} {
		t.Run(name, func(t *testing.T) {
			server := harness.StartNATSWith(t, twoConsumers)
			for i, binary := range binaries {
				a := harness.StartAgent(t, harness.Settings{ID: fmt.Sprint("a", i), NATS: server.URL, YAML: fleetQueues, Binary: binary})
				a.Publish("q", "x")
				a.App("q").Take(1, 1)
			}
			js := server.JetStream()
			harness.Eventually(t, "each agent has one consumer, on the bucket", harness.Timeout, func() bool {
				account, err := js.AccountInfo(t.Context())
				bucket, missing := js.Stream(t.Context(), "KV_fairlead")
				return err == nil && missing == nil && account.Consumers == len(binaries) && bucket.CachedInfo().State.Consumers == len(binaries)
			})
		})
	}
}

func TestSetupLiftsOnlyTheDefaultConsumerLimit(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATSWith(t, twoConsumers+fmt.Sprintf(
		"authorization: {users: [{user: owner, password: owner}, {user: setup, password: setup, %s}, {user: a, password: a, %[2]s}, "+
			"{user: b, password: b, %[2]s}, {user: c, password: c, %[2]s}, {user: d, password: d, %[2]s}]}",
		harness.PermissionsOf(t, fleetQueues, "--setup"), harness.PermissionsOf(t, fleetQueues)), nats.UserInfo("owner", "owner"))
	as := func(user string) harness.Identity { return harness.NewUserIdentity(t, user, server.URL, fleetQueues) }
	as("setup").MustSetUp(t)
	limitBucketConsumers(server, -1) // as in a store of 0.2.0
	as("a").RunWithSetup(t)          // they may not change the bucket, and still work
	as("b").RunWithSetup(t)
	third := as("c")
	runRefused(third, t, "run fairlead setup to raise the server's default limit")
	as("setup").MustSetUp(t)
	harness.Eventually(t, "the third agent is ready", harness.Timeout, third.IsReady)

	limitBucketConsumers(server, 1)
	as("setup").MustSetUp(t)
	runRefused(as("d"), t, "raise max_consumers of that stream")
}

func TestAnAccountGetsAConsumerLimitLater(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATSWith(t, accountWith("max_streams: 10"))
	file := func(more string) harness.Identity {
		return harness.NewIdentity(t, "url: "+server.URL, fleetQueues+more)
	}
	file("").MustSetUp(t)
	server.Kill()
	if err := os.WriteFile(server.Flags[1], []byte(accountWith("max_consumers: 1")), 0o600); err != nil {
		t.Fatal(err)
	}
	server.Start()
	file("").RunWithSetup(t)
	runRefused(file(""), t, "so raise max_consumers of the NATS account")
	file("coordination: {max_bytes: 8MiB}").MustSetUp(t)
}
