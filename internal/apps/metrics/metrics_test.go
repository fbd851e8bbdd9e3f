package metrics

import (
	"errors"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/apps/overview"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/nats/counters"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fake is a Source.
type fake struct{ samples []overview.Sample }

func (f *fake) Samples() []overview.Sample { return f.samples }

func (f *fake) Status() *api.AgentStatus {
	return &api.AgentStatus{
		State: api.StateActive, Broker: api.BrokerStatus{Connected: true, Reconnects: 3}, Warnings: []string{"one"},
		Capsules: []api.CapsuleStatus{{Name: "main", Concurrency: 10, Credit: 4, InFlight: 2, Queues: []api.CapsuleQueue{
			{Name: "jobs", Lease: api.LeaseStandby, LeaseHolder: "other/main", Fence: 1_790_000_000_000_007},
		}}},
		Outbox:   &api.OutboxStatus{Working: true, Rows: new(int64(4)), OldestAgeSeconds: 1.5, Relayed: 7},
		Problems: []api.Problem{{Queue: "jobs", Reason: "no_leader"}},
		Peers:    []api.Peer{{Agent: "other", Capsule: "main", Queues: []string{"jobs", "elsewhere"}}},
	}
}

func (f *fake) Health() map[string]delivery.Health { return nil }
func (f *fake) Replicas(string) (int, int, bool)   { return 0, 0, false }

// replicatedFake is a fake with two replicas that are down, and one that is behind.
type replicatedFake struct {
	fake
	known bool
}

func (f *replicatedFake) Replicas(string) (int, int, bool) { return 2, 1, f.known }

func (f *fake) Ready() error         { return errors.New("not now") }
func (f *fake) Book() delivery.Stats { return delivery.Stats{Extended: 5} }
func (f *fake) Definitions() []config.Queue {
	return []config.Queue{{Name: "jobs", FairShare: config.FairShare{Enabled: true, Storage: true}, Levels: 2, Limits: config.Limits{MaxMessages: 1000, MaxBytes: 1 << 20}}}
}

// testSamples is a queue with one large tenant, two small ones, and one whose key nobody would want in a label.
func testSamples() []overview.Sample {
	key := func(key string, n uint64) api.KeyStat { return api.KeyStat{Key: key, Waiting: n} }
	return []overview.Sample{{At: time.Now(), NoisyTenants: 1, NoisyWaiting: 100, Noisy: map[string]bool{"bigcorp": true}, QueueStatus: &api.QueueStatus{
		QueueSummary: api.QueueSummary{Name: "jobs", Waiting: 108, InFlight: 1, Dead: 6, Bytes: 4711}, Stored: 109, KeysTotal: 4,
		Usage: &api.Usage{WorkerSeconds: 60, RecentSeconds: 8}, Busiest: []api.KeyStat{{Key: "bigcorp", Usage: &api.Usage{RecentSeconds: 6}}},
		LevelStats: []api.LevelStat{{Waiting: 8, InFlight: 1, OldestAgeSeconds: 1.5}, {Priority: 1, Waiting: 100, Delayed: 9}},
		Keys:       []api.KeyStat{key("bigcorp", 100), key("zebra\"\n\\", 4), key("small", 3), key("", 1)},
	}}}
}

// scrape reads the metrics as Prometheus would, and returns the text as well.
func scrape(t *testing.T, m *Metrics) (map[string]*dto.MetricFamily, string) {
	t.Helper()
	w := httptest.NewRecorder()
	m.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	text, _ := io.ReadAll(w.Result().Body)
	if w.Code != 200 {
		t.Fatalf("status %d: %s", w.Code, text)
	}
	p := expfmt.NewTextParser(model.LegacyValidation)
	all, err := p.TextToMetricFamilies(strings.NewReader(string(text)))
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return all, string(text)
}

// value finds a series by its name and labels, written name{a,b} by the values of its labels.
func value(all map[string]*dto.MetricFamily, name string, labels ...string) (float64, bool) {
	f := all[name]
	if f == nil {
		return 0, false
	}
	for _, s := range f.Metric {
		var have []string
		for _, l := range s.Label {
			have = append(have, l.GetName()+"="+l.GetValue())
		}
		want := slices.Clone(labels)
		slices.Sort(have)
		slices.Sort(want)
		if !slices.Equal(have, want) {
			continue
		}
		switch {
		case s.Counter != nil:
			return s.Counter.GetValue(), true
		case s.Gauge != nil:
			return s.Gauge.GetValue(), true
		case s.Histogram != nil:
			return float64(s.Histogram.GetSampleCount()), true
		}
	}
	return 0, false
}

func want(t *testing.T, all map[string]*dto.MetricFamily, number float64, name string, labels ...string) {
	t.Helper()
	if got, ok := value(all, name, labels...); !ok || got != number {
		t.Errorf("%s%v is %v (there: %v), want %v", name, labels, got, ok, number)
	}
}

func newMetrics(topKeys int) (*Metrics, *counters.Counters) {
	b := new(counters.Counters)
	return New(Options{Logger: hclog.NewNullLogger(), Counters: b, TopKeys: topKeys, Version: "1.2.3", Queues: []config.Queue{{Name: "jobs", Levels: 2}}}), b
}

func message(level int, key string) *broker.Message {
	now := time.Now()
	return &broker.Message{Queue: "jobs", Level: level, Key: key, Attempt: 1, EnqueuedAt: now.Add(-time.Second), Asked: now.Add(-time.Millisecond)}
}

func TestWhatIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, b := newMetrics(0)
		m.o.Source = &fake{testSamples()}
		scrape(t, m) // which tenants are noisy is known from then on
		b.Refused.Add("jobs", "max_messages")
		b.Evicted.Add("jobs", "1")
		b.Dead.Add("jobs", "rejected")
		b.Dropped.Add("jobs", "max_attempts")
		for range 7 {
			b.Takes.Add("jobs", "")
		}
		m.Published("jobs", broker.Receipt{}, nil)
		m.Published("jobs", broker.Receipt{Duplicate: true}, nil)
		m.Published("jobs", broker.Receipt{}, &api.Error{Code: api.CodeQueueFull})
		m.Published("jobs", broker.Receipt{}, errors.New("something else"))
		m.Reloaded(errors.New("no"))
		o := delivery.Observer(m)
		one, two := message(1, "bigcorp"), message(0, "small")
		again := message(0, "small")
		again.Attempt = 2
		o.Handed([]delivery.Delivery{{Message: one}, {Message: two}, {Message: again}})
		o.Ended(one, delivery.Acked, delivery.Took{Held: time.Second})
		o.Ended(two, delivery.Expired, delivery.Took{Held: time.Minute})

		all, text := scrape(t, m)
		want(t, all, 1, "fairlead_published_total", "queue=jobs", "result=stored")
		want(t, all, 0, "fairlead_held_back_messages", "queue=jobs", "reason=lock")
		want(t, all, 1, "fairlead_published_total", "queue=jobs", "result=duplicate")
		want(t, all, 1, "fairlead_published_total", "queue=jobs", "result=queue_full")
		want(t, all, 1, "fairlead_published_total", "queue=jobs", "result=failed")
		want(t, all, 1, "fairlead_delivered_total", "queue=jobs", "priority=1")
		want(t, all, 2, "fairlead_delivered_total", "queue=jobs", "priority=0")
		want(t, all, 1, "fairlead_settled_total", "queue=jobs", "result=ack")
		want(t, all, 1, "fairlead_settled_total", "queue=jobs", "result=expired")
		want(t, all, 0, "fairlead_settled_total", "queue=jobs", "result=session_lost")
		want(t, all, 1, "fairlead_refused_total", "queue=jobs", "reason=max_messages")
		want(t, all, 1, "fairlead_evicted_total", "queue=jobs", "priority=1")
		want(t, all, 7, "fairlead_takes_total", "queue=jobs")
		// What has not happened is 0 and not absent: else the first time would be no increase.
		want(t, all, 0, "fairlead_dead_total", "queue=jobs", "reason=max_attempts")
		want(t, all, 0, "fairlead_dropped_total", "queue=jobs", "reason=rejected")
		want(t, all, 0, "fairlead_refused_total", "queue=jobs", "reason=lower_than_all")
		want(t, all, 0, "fairlead_evicted_total", "queue=jobs", "priority=0")
		want(t, all, 0, "fairlead_expired_total", "queue=jobs", "priority=0")
		want(t, all, 0, "fairlead_empty_takes_total", "queue=jobs")
		want(t, all, 109, "fairlead_stored_messages", "queue=jobs")
		want(t, all, 1000, "fairlead_limit_messages", "queue=jobs")
		want(t, all, 1, "fairlead_noisy_tenants", "queue=jobs")
		want(t, all, 100, "fairlead_tenants_waiting_messages", "queue=jobs", "tenants=noisy")
		want(t, all, 8, "fairlead_tenants_waiting_messages", "queue=jobs", "tenants=quiet")
		want(t, all, 5, "fairlead_extended_total")
		want(t, all, 1, "fairlead_reloads_total", "result=refused")
		want(t, all, 0, "fairlead_reloads_total", "result=applied")
		want(t, all, 1, "fairlead_wait_seconds", "queue=jobs", "tenants=noisy")
		want(t, all, 1, "fairlead_wait_seconds", "queue=jobs", "tenants=quiet")
		want(t, all, 3, "fairlead_pick_to_delivery_seconds", "queue=jobs")
		want(t, all, 2, "fairlead_delivery_to_settle_seconds", "queue=jobs")
		want(t, all, 4, "fairlead_capsule_credit_messages", "capsule=main")
		want(t, all, 1, "fairlead_lease_state", "capsule=main", "queue=jobs", "state=standby")
		want(t, all, 0, "fairlead_lease_state", "capsule=main", "queue=jobs", "state=holder")
		want(t, all, 1_790_000_000_000_007, "fairlead_lease_fence", "capsule=main", "queue=jobs")
		want(t, all, 1, "fairlead_peers", "queue=jobs")
		want(t, all, 3, "fairlead_broker_reconnects_total")
		want(t, all, 0, "fairlead_ready")
		want(t, all, 1, "fairlead_info", "version=1.2.3")
		want(t, all, 100, "fairlead_waiting_messages", "queue=jobs", "priority=1")
		want(t, all, 1, "fairlead_in_flight_messages", "queue=jobs", "priority=0")
		want(t, all, 9, "fairlead_delayed_messages", "queue=jobs", "priority=1")
		want(t, all, 6, "fairlead_dead_letters", "queue=jobs")
		want(t, all, 1, "fairlead_dead_total", "queue=jobs", "reason=rejected")
		want(t, all, 1.5, "fairlead_oldest_age_seconds", "queue=jobs", "priority=0")
		want(t, all, 4, "fairlead_tenants", "queue=jobs")
		for _, key := range []string{"bigcorp", "small", "zebra"} {
			if strings.Contains(text, key) {
				t.Errorf("a tenant's key, %s, is shown", key)
			}
		}
		if _, ok := value(all, "fairlead_peers", "queue=elsewhere"); ok {
			t.Error("a label that another agent made up is shown")
		}
	})
}

func TestReplicasAreShownOnlyIfTheyAreKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := newMetrics(0)
		for _, known := range []bool{true, false} {
			m.o.Source = &replicatedFake{fake{testSamples()}, known}
			all, _ := scrape(t, m)
			for state, want := range map[string]float64{"down": 2, "behind": 1} {
				if got, shown := value(all, "fairlead_unhealthy_replicas", "queue=jobs", "state="+state); shown != known || shown && got != want {
					t.Errorf("known: %t; %s is %v, shown: %t", known, state, got, shown)
				}
			}
		}
	})
}

// typeName returns the type's name in the format of Prometheus.
func (f *family) typeName() string {
	switch {
	case f.buckets != nil:
		return "histogram"
	case f.kind == prometheus.CounterValue:
		return "counter"
	}
	return "gauge"
}

// Every family that is declared is shown, has the name and type of the documentation, and a line in it; what is documented is
// there.
func TestTheDocumentationListsThemAll(t *testing.T) {
	text, err := os.ReadFile("../../../docs/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, f := range families {
		labels := "—"
		if len(f.labels) > 0 {
			labels = "`" + strings.Join(f.labels, "`, `") + "`"
		}
		lines = append(lines, fmt.Sprintf("| `%s` | %s | %s | %s |", f.name, f.typeName(), labels, f.help))
	}
	table := strings.Join(lines, "\n")
	if !strings.Contains(string(text), table+"\n\n") {
		t.Errorf("docs/metrics.md does not have this table:\n\n| metric | type | labels | |\n| --- | --- | --- | --- |\n%s", table)
	}
	synctest.Test(t, func(t *testing.T) {
		m, b := newMetrics(2)
		samples := testSamples()
		samples[0].Controls.PausedKinds = []api.PausedKind{{Kind: "mail"}}
		m.o.Source = &replicatedFake{fake{samples}, true}
		endJobOfKind(m, 0, "mail", delivery.Acked)
		b.Refused.Add("jobs", "max_messages")
		b.Evicted.Add("jobs", "1")
		b.Dead.Add("jobs", "rejected")
		b.Dropped.Add("jobs", "max_attempts")
		all, _ := scrape(t, m)
		for _, f := range families {
			if got := all[f.name]; got == nil || strings.ToLower(got.GetType().String()) != f.typeName() {
				t.Errorf("%s is declared as %s, and shown as %v", f.name, f.typeName(), got.GetType())
			}
			if counts := f.typeName() == "counter"; counts != strings.HasSuffix(f.name, "_total") {
				t.Errorf("%s is a %s", f.name, f.typeName())
			}
		}
	})
}

func TestTopKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := newMetrics(2)
		m.o.Source = &fake{testSamples()}
		all, _ := scrape(t, m)
		want(t, all, 100, "fairlead_key_waiting_messages", "queue=jobs", "key=bigcorp")
		want(t, all, 4, "fairlead_key_waiting_messages", "queue=jobs", "key=zebra\"\n\\")
		if n := len(all["fairlead_key_waiting_messages"].Metric); n != 2 {
			t.Errorf("%d tenants are shown, want 2", n)
		}
	})
}

// A sample that fails is counted, and what was known before is shown with its age, for a while.
func TestSamplesThatFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := newMetrics(0)
		f := &fake{testSamples()}
		m.o.Source = f
		time.Sleep(3 * time.Second)
		f.samples[0].Failed = true
		all, _ := scrape(t, m)
		want(t, all, 8, "fairlead_waiting_messages", "queue=jobs", "priority=0")
		want(t, all, 3, "fairlead_sample_age_seconds", "queue=jobs")
		want(t, all, 1, "fairlead_sample_failures_total")
		time.Sleep(time.Minute)
		all, _ = scrape(t, m)
		if _, ok := value(all, "fairlead_waiting_messages", "queue=jobs", "priority=0"); ok {
			t.Error("what was a minute ago is shown as if it were of now")
		}
	})
}

// unsharedFake is a fake whose queue lacks fair_share.storage.
type unsharedFake struct{ *fake }

func (unsharedFake) Definitions() []config.Queue {
	return []config.Queue{{Name: "jobs"}}
}

func TestTenantsAtTheirShareAreCountedByStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := newMetrics(0)
		source := &fake{testSamples()}
		m.o.Source = unsharedFake{source}
		if all, _ := scrape(t, m); all["fairlead_tenants_at_share"] != nil {
			t.Error("a queue that does not share its storage has the gauge")
		}
		source.samples[0].AtShare = []api.AtShare{{Key: "a", Store: api.StoreJobs}, {Key: "b", Store: api.StoreJobs}, {Key: "a", Store: api.StoreDead}}
		m.o.Source = source
		all, _ := scrape(t, m)
		for store, n := range map[string]float64{"jobs": 2, "delayed": 0, "dead_letters": 1, "steps": 0, "retrying": 0} {
			want(t, all, n, "fairlead_tenants_at_share", "queue=jobs", "store="+store)
		}
		want(t, all, 0, "fairlead_held_back_messages", "queue=jobs", "reason=storage")
	})
}
