//go:build long

package behaviour

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func queuesOf(all []api.Delivery) (text string) {
	for i := range all {
		text += all[i].Queue
	}
	return text
}

func TestCapsulesTakeTurns(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	address := fmt.Sprint("127.0.0.1:", harness.FreePort(t))
	a := harness.StartAgent(t, harness.Settings{Probes: address, YAML: `
queues: [{name: a}, {name: b}, {name: c}]
capsules: [{name: main, queues: [a, b], order: turns}]
`})
	for _, queue := range []string{"a", "b", "c"} {
		a.Batch(queue, harness.BatchJobs(20, queue, harness.BatchJob{})...)
		harness.Eventually(t, queue+" has a leader", harness.Timeout, func() bool { return a.Queue(queue).Leader != "" })
	}
	harness.Equal(t, "a written capsule", queuesOf(a.App("main").Take(4, 1)), "abab")
	harness.Equal(t, "a list of queues", queuesOf(a.App("queues:c,a").Take(4, 1)), "acac")
	held := a.App("queues:a,c").Hold(1)
	a.App("queues:b,c").Take(1, 1)

	a.Reload("order: turns", "order: strict", "fairlead: reloaded")
	harness.Equal(t, "the written capsule, in place of its list", queuesOf(a.App("queues:b,a").Take(3, 1)), "aaa")
	harness.Equal(t, "in flight across the reload", a.Capsule("queues:a,c").InFlight, 1)
	a.AwaitMetrics(address, harness.Metrics{"fairlead_capsule_in_flight_messages{capsule=queues:*}": 1, "fairlead_capsule_concurrency{capsule=queues:*}": 20})
	if _, text := a.Scrape(address); strings.Contains(text, "queues:a") {
		t.Error("a list of queues is a label of the metrics")
	}

	_, _, code := harness.Command(t, a, "drain", "--wait", "0s")
	harness.Equal(t, "exit code of drain", code, 0)
	harness.Equal(t, "jobs for a new list during a drain", len(a.App("queues:a,b,c").Pull(1, 0)), 0)
	harness.Equal(t, "ack during the drain", a.SettleOne(held[0], api.Settlement{Result: api.Ack}), api.StatusOK)
	a.Stop()
}

func TestAListOfQueuesKeepsToLeasesAndPriorities(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		const queues = "queues: [{name: solo, single_active_consumer: true}, {name: jobs}, {name: more}]\n"
		first := harness.StartAgent(t, harness.Settings{ID: "first", NATS: server.URL, YAML: queues})
		spare := harness.StartAgent(t, harness.Settings{ID: "spare", NATS: server.URL, YAML: queues + "capsules: [{name: standby, queues: [jobs], consumer_priority: -1}]"})
		first.Batch("solo", harness.BatchJobs(2, "solo", harness.BatchJob{})...)
		const list = "queues:jobs,more,solo"
		held := first.App(list).Hold(1)
		harness.Equal(t, "it has a fence", held[0].Fence > 0, true)

		worker := spare.App(list)
		harness.Eventually(t, "the spare agent stands by for two queues only", harness.Timeout, func() bool {
			harness.Equal(t, "jobs beside the single active consumer", len(worker.Pull(1, 0)), 0)
			roles := map[string]string{}
			for _, q := range spare.Capsule(list).Queues {
				roles[q.Name] = fmt.Sprint(q.BacksOff, q.Lease)
			}
			return fmt.Sprint(roles) == "map[jobs:true more:false solo:falsestandby]"
		})
		first.SettleOne(held[0], api.Settlement{Result: api.Ack})
		first.Stop()
		harness.Equal(t, "the next tenure", worker.Take(1, 1)[0].Fence > held[0].Fence, true)
	})
}

func TestSlotsRaiseAnUnwrittenConcurrency(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: a}, {name: b}]\ncapsules: [{name: fixed, queues: [a], concurrency: 3}]"})
		a.Batch("a", harness.BatchJobs(100, "a", harness.BatchJob{})...)
		a.Batch("b", harness.BatchJobs(100, "b", harness.BatchJob{})...)
		for capsule, want := range map[string]int{"fixed": 3, "b": 32, "queues:a,b": 32} {
			s := a.Session()
			harness.Eventually(t, capsule+" is full", harness.Timeout, func() bool {
				answer, text, err := a.Call(a.HTTP, http.MethodPost, "/v1/capsules/"+capsule+"/pull?max=40&wait=100ms&session="+s.ID, nil, api.HeaderSlots, "32")
				if err != nil || answer.Header.Get(api.HeaderConcurrency) != fmt.Sprint(want) {
					t.Fatalf("%s: %v %v %s", capsule, err, answer, text)
				}
				return a.Capsule(capsule).InFlight >= want
			})
			harness.Equal(t, "jobs of "+capsule, a.Capsule(capsule).InFlight, want)
			s.Close()
			harness.Eventually(t, "the slots go with their session", harness.Timeout, func() bool { return a.Capsule(capsule).Concurrency == min(want, 10) })
		}
	})
}

func TestDevCreatesTheQueuesOfAList(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartDev(t, "--no-dashboard")
	a.App("queues:mail,reports").WantEmpty()
	harness.Equal(t, "levels of a queue that the pull created", a.Queue("reports").Levels, 3)
	a.Publish("mail", "x")
	harness.Equal(t, "the job", queuesOf(a.App("queues:mail,reports").Take(1, 1)), "mail")
}
