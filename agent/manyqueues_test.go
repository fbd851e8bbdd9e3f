package agent

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// manyQueues returns a configuration with the queues q0, q1 and so on. Each gets the same extra settings.
func manyQueues(t *testing.T, n int, extra string) *config.Config {
	t.Helper()
	var text strings.Builder
	fmt.Fprintf(&text, "agent: {id: test}\nnats: {url: nats://memory:4222}\nlisten: {socket: %[1]s/a.sock, admin_socket: %[1]s/b.sock, probes_http: '', dashboard_http: ''}\nqueues:\n", shortDir(t))
	for i := range n {
		fmt.Fprintf(&text, "- {name: q%d, %s}\n", i, extra)
	}
	cfg, _, err := config.Parse("test.yaml", []byte(text.String()), os.LookupEnv)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func distant(server *bubble.NATS) *distantHost {
	return &distantHost{memoryHost: &memoryHost{NATS: server}}
}

// checkLoad fails the test if 200 agents with so many requests under way would fill the server's API queue, which then drops them all.
func (h *distantHost) checkLoad(t *testing.T) {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	if 200*h.mostAtOnce >= natsserver.JSDefaultRequestQueueLimit {
		t.Errorf("%d requests were under way at once", h.mostAtOnce)
	}
}

// timeStart starts and stops an agent. It returns the round trips until all queues were set up.
func timeStart(t *testing.T, host *distantHost, cfg *config.Config, noSetup bool) float64 {
	t.Helper()
	first := bubble.ServerOf(host.NATS).GlobalAccount().JetStreamUsage().Streams == 0
	a := New(cfg, Options{InProcess: host, NoSetup: noSetup})
	began := time.Now()
	if err := a.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	<-a.reconciler.Ready()
	took := time.Since(began)
	if !first { // new queues get leaders at once, whose requests are not part of the setup
		host.checkLoad(t)
	}
	a.node.AwaitQueues(t.Context(), mapToStrings(cfg.Queues, queueName)...)
	for _, q := range cfg.Queues {
		if !a.node.Serves(q.Name) {
			t.Errorf("queue %s does not serve", q.Name)
		}
	}
	if err := a.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	return float64(took) / float64(roundTrip)
}

// connectTo connects as the setup does.
func connectTo(t *testing.T, host *distantHost, cfg *config.Config) *broker.Client {
	t.Helper()
	c, err := broker.Connect(t.Context(), broker.Options{NATS: cfg.NATS, Bucket: cfg.Coordination.Bucket, Queues: cfg.Queues, Logger: hclog.NewNullLogger(), InProcess: host})
	if err != nil {
		t.Fatal(err)
	}
	c.Streams.ExpectEvents(cfg)
	return c
}

// timeSetup runs the setup, and returns its round trips.
func timeSetup(t *testing.T, host *distantHost, cfg *config.Config) (float64, error) {
	t.Helper()
	began := time.Now()
	c := connectTo(t, host, cfg)
	defer c.Close()
	err := setUp(t.Context(), c, cfg, hclog.NewNullLogger())
	host.checkLoad(t)
	return float64(time.Since(began)) / float64(roundTrip), err
}

func TestFiftyQueuesStartAlmostAsFastAsFive(t *testing.T) {
	longtest.OrRace(t)
	first, again, fixed := map[int]float64{}, map[int]float64{}, map[int]float64{}
	for _, n := range []int{5, 50} {
		bubble.Run(t, fmt.Sprint(n), func(t *testing.T) {
			server, cfg := bubble.StartNATS(t), manyQueues(t, n, "")
			first[n] = timeStart(t, distant(server), cfg, false)
			again[n] = timeStart(t, distant(server), cfg, false)
			fixed[n] = timeStart(t, distant(server), cfg, true)
		})
	}
	t.Logf("round trips: first start %v, restart %v, with --no-setup %v", first, again, fixed)
	if again[50] > 2*again[5] || fixed[50] > 2*fixed[5] || first[50] > 3*first[5] {
		t.Error("50 queues may take twice the time of five for a restart, and three times for a first start")
	}
}

func TestSetupOfManyQueues(t *testing.T) {
	longtest.OrRace(t)
	first, again := map[int]float64{}, map[int]float64{}
	for _, n := range []int{5, 50} {
		bubble.Run(t, fmt.Sprint(n), func(t *testing.T) {
			server, cfg := bubble.StartNATS(t), manyQueues(t, n, "")
			for _, trips := range []map[int]float64{first, again} {
				var err error
				if trips[n], err = timeSetup(t, distant(server), cfg); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
	t.Logf("round trips: first setup %v, second %v", first, again)
	if again[50] > 2*again[5] || first[50] > 3*first[5] {
		t.Error("50 queues may take three times as long as five for a first setup, and twice for a second")
	}
}

func TestSetupWaitsForASlowDisk(t *testing.T) {
	longtest.OrRace(t)
	for _, creation := range []time.Duration{50 * time.Millisecond, 1500 * time.Millisecond} {
		bubble.Run(t, creation.String(), func(t *testing.T) {
			host := distant(bubble.StartNATS(t))
			host.creation = creation
			if _, err := timeSetup(t, host, manyQueues(t, 18, "")); err != nil {
				t.Fatal(err)
			}
			if most := max(creation, time.Second) + 2*roundTrip; host.longestWait > most {
				t.Errorf("a request waited for %v, want at most %v", host.longestWait, most)
			}
		})
	}
}

// The reference is a setup of one queue after the other, on a server of its own.
func TestSizesAndErrorsFollowTheOrderOfTheConfiguration(t *testing.T) {
	for name, test := range map[string]struct {
		account  natsserver.JetStreamAccountLimits
		settings string
		denied   []string
		fails    bool
	}{
		"max_streams":        {account: natsserver.JetStreamAccountLimits{MaxStore: -1, MaxStreams: 19}, fails: true},
		"max_bytes_required": {account: natsserver.JetStreamAccountLimits{MaxStore: 512 << 20, MaxBytesRequired: true}},
		"the server's bytes": {account: natsserver.JetStreamAccountLimits{MaxStore: -1}, settings: "limits: {max_bytes: 300MiB}", fails: true},
		"permissions": {
			account: natsserver.JetStreamAccountLimits{MaxStore: -1}, fails: true,
			denied: []string{"$JS.API.STREAM.CREATE.FL_DEAD_q2", "$JS.API.STREAM.CREATE.FL_J_q3", "$JS.API.STREAM.INFO.FL_Q_q6"},
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			cfg := manyQueues(t, 8, test.settings)
			outcome := func(setUp func(*broker.Client) error) (sizes map[string]int64, failure string) {
				server := bubble.StartNATSWith(t, func(o *natsserver.Options) {
					o.JetStreamMaxStore, o.JetStreamMaxMemory = 1<<30, 1<<30
					permissions := &natsserver.Permissions{Publish: &natsserver.SubjectPermission{Deny: test.denied}}
					o.Users, o.NoAuthUser = []*natsserver.User{{Username: "setup", Permissions: permissions}}, "setup"
				})
				if err := bubble.ServerOf(server).GlobalAccount().UpdateJetStreamLimits(map[string]natsserver.JetStreamAccountLimits{"": test.account}); err != nil {
					t.Fatal(err)
				}
				c := connectTo(t, distant(server), cfg)
				defer c.Close()
				if err := setUp(c); err != nil {
					failure = err.Error()
				}
				js, _ := jetstream.New(server.Connect()) // it fails only for invalid options
				sizes = map[string]int64{}
				for info := range js.ListStreams(t.Context()).Info() {
					sizes[info.Config.Name] = info.Config.MaxBytes
				}
				return sizes, failure
			}
			wantSizes, wantFailure := outcome(func(c *broker.Client) error {
				errs := []error{c.Streams.EnsureBucket(t.Context(), cfg.Coordination)}
				for _, q := range cfg.Queues {
					errs = append(errs, c.Streams.Ensure(t.Context(), q))
				}
				return errors.Join(errs...)
			})
			sizes, failure := outcome(func(c *broker.Client) error { return setUp(t.Context(), c, cfg, hclog.NewNullLogger()) })
			if len(wantSizes) < 9 || (wantFailure != "") != test.fails {
				t.Fatalf("the reference has %d streams, and the error %q", len(wantSizes), wantFailure)
			}
			if failure = strings.TrimPrefix(failure, ErrBroker.Error()+": "); failure != wantFailure || !maps.Equal(sizes, wantSizes) {
				t.Errorf("got the sizes %v and the error %q,\nwant %v and %q", sizes, failure, wantSizes, wantFailure)
			}
		})
	}
}

func TestARestartRepairsOnlyTheQueuesThatNeedIt(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		server, cfg := bubble.StartNATS(t), manyQueues(t, 5, "subscribe: [orders.paid]")
		if _, err := timeSetup(t, distant(server), cfg); err != nil {
			t.Fatal(err)
		}
		js, _ := jetstream.New(server.Connect()) // it fails only for invalid options
		if err := js.DeleteStream(t.Context(), "FL_DEAD_q1"); err != nil {
			t.Fatal(err)
		}
		cfg.Queues[3].Limits.MaxMessages = 7
		host := distant(server)
		timeStart(t, host, cfg, false)
		writes := slices.DeleteFunc(host.requests, func(r string) bool {
			return !strings.HasPrefix(r, "STREAM.CREATE.") && !strings.HasPrefix(r, "STREAM.UPDATE.")
		})
		want := []string{"STREAM.UPDATE.FL_DEAD_q1", "STREAM.CREATE.FL_DEAD_q1", "STREAM.UPDATE.FL_DEAD_q1", "STREAM.UPDATE.FL_Q_q3"}
		if !slices.Equal(writes, want) { // the first update only tries the permission
			t.Errorf("the agent sent %q, want %q", writes, want)
		}
	})
}
