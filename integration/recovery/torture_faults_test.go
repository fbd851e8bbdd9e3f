//go:build long

package recovery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// tortureFaults are drawn without replacement. Each undoes what an operator would have to undo.
var tortureFaults = []struct {
	name   string
	inject func(*torture)
}{
	{"kill a queue's leader", func(r *torture) { r.killAgent(r.leaderOf(r.anyQueue())) }},
	{"kill all agents", (*torture).killAllAgents},
	{"restart an agent cleanly", (*torture).restartAgent},
	{"freeze a queue's leader", func(r *torture) { r.freeze(r.agents[r.leaderOf(r.anyQueue())].Process) }},
	{"kill a worker", (*torture).killWorker},
	{"freeze a worker", func(r *torture) { r.freeze(r.workers[r.random.IntN(len(r.workers))]) }},
	{"kill a NATS server", (*torture).killServer},
	{"cut off a NATS server", (*torture).cutServer},
	{"make a stream's leader step down", (*torture).stepDown},
	{"purge a journal under its leader", (*torture).purgeJournal},
	{"purge a journal but for one record, and kill its leader", (*torture).truncateJournal},
	{"cap a journal", func(r *torture) { r.capStream("FL_J_"+r.anyQueue(), 4<<10) }},
	{"cap the delayed jobs", func(r *torture) { r.capStream("FL_DELAY_fair", 16<<10) }},
	{"cap the dead letters", func(r *torture) { r.capStream("FL_DEAD_"+r.anyQueue(), 4<<10) }},
	{"lower max_payload", (*torture).lowerMaxPayload},
	{"restore a queue from a backup", (*torture).restoreQueue},
}

// waitUpTo lets a fault last for between half of a duration and all of it.
func (r *torture) waitUpTo(most time.Duration) {
	time.Sleep(most/2 + time.Duration(r.random.Int64N(int64(most/2))))
}

func (r *torture) anyQueue() string { return tortureQueues[r.random.IntN(len(tortureQueues))] }

// anyServer waits for a healthy cluster, since it promises to survive the loss of only one server.
func (r *torture) anyServer() *harness.Node {
	r.cluster.AwaitHealthy()
	return r.cluster.Nodes[r.random.IntN(harness.ClusterSize)]
}

// leaderOf returns the index of the agent that leads a queue.
func (r *torture) leaderOf(queue string) (index int) {
	r.mustRetry("finding the leader of "+queue, func(ctx context.Context) error {
		q, err := r.clients[0].Queue(ctx, queue, 0)
		if err != nil {
			return err
		}
		if index = slices.Index(harness.ClientLanguages, q.Leader); index < 0 {
			return errors.New("nobody leads")
		}
		return nil
	})
	return index
}

func (r *torture) onStream(name string, act func(context.Context, jetstream.Stream) error) {
	r.mustRetry("operating on "+name, func(ctx context.Context) error {
		stream, err := r.js.Stream(ctx, name)
		if err != nil {
			return err
		}
		return act(ctx, stream)
	})
}

func (r *torture) killAgent(i int) {
	r.alive(r.agents[i].Process)
	r.agents[i].Kill()
	r.waitUpTo(time.Second)
	r.agents[i] = harness.StartAgent(r.t, r.files[i])
}

func (r *torture) killAllAgents() {
	r.withoutAgents(func() { r.waitUpTo(time.Second) })
}

func (r *torture) withoutAgents(act func()) {
	for _, a := range r.agents {
		r.alive(a.Process)
		a.Kill()
	}
	act()
	for i, file := range r.files {
		r.agents[i] = harness.StartAgent(r.t, file)
	}
}

func (r *torture) restartAgent() {
	i := r.random.IntN(len(r.agents))
	r.agents[i].Signal(harness.SIGTERM)
	r.agents[i].Wait(2 * harness.Timeout)
	r.agents[i] = harness.StartAgent(r.t, r.files[i])
}

func (r *torture) freeze(p *harness.Process) {
	p.Signal(syscall.SIGSTOP)
	r.waitUpTo(7 * time.Second) // around ack_wait
	p.Signal(syscall.SIGCONT)
}

func (r *torture) killWorker() {
	i := r.random.IntN(len(r.workers))
	r.alive(r.workers[i])
	r.workers[i].Kill()
	r.workers[i] = r.startWorker(i)
}

func (r *torture) killServer() {
	n := r.anyServer()
	n.Kill()
	r.waitUpTo(4 * time.Second)
	n.Relaunch()
}

func (r *torture) cutServer() {
	n := r.anyServer()
	n.Cut(r.random.IntN(2) == 0)
	r.waitUpTo(6 * time.Second)
	n.Heal()
}

func (r *torture) stepDown() {
	streams := []string{"FL_Q_fair", "FL_J_fair", "FL_Q_ordered", "FL_J_ordered", "FL_DELAY_fair"}
	subject := "$JS.API.STREAM.LEADER.STEPDOWN." + streams[r.random.IntN(len(streams))]
	r.mustRetry(subject, func(ctx context.Context) error {
		_, err := r.js.Conn().RequestWithContext(ctx, subject, nil)
		return err
	})
}

// mirrorAndFlood attaches a mirror to every queue for the whole run, and publishes faster than one of them follows.
func (r *torture) mirrorAndFlood() {
	for _, queue := range tortureQueues {
		r.mustRetry("mirroring "+queue, func(ctx context.Context) error {
			_, err := r.js.CreateStream(ctx, jetstream.StreamConfig{Name: "COPY_" + queue, Mirror: &jetstream.StreamSource{Name: "FL_Q_" + queue}})
			return err
		})
	}
	const flood = 3000
	r.cluster.Flood(flood, func(int) string { return "fl.q.plain.d.whale" }, func(i int) string { return fmt.Sprint("flood-", i, " quick") })
	for i := range flood {
		r.ledger.accept(acceptedJob{id: fmt.Sprint("flood-", i), kind: "quick"})
	}
}

// stored returns the range of sequences in a queue's stream.
func (r *torture) stored(queue string) lostRecord {
	held := lostRecord{queue: queue}
	r.onStream("FL_Q_"+queue, func(_ context.Context, s jetstream.Stream) error {
		held.first, held.last = s.CachedInfo().State.FirstSeq, s.CachedInfo().State.LastSeq
		return nil
	})
	return held
}

// mayForget allows each of these jobs to run once more.
func (r *torture) mayForget(loss lostRecord) {
	r.ledger.amend(func() { r.ledger.losses = append(r.ledger.losses, loss) })
}

// purgeJournal forgets nothing, because the leader lives until it has written its state again.
func (r *torture) purgeJournal() {
	queue := r.anyQueue()
	r.cluster.AwaitHealthy()
	r.leaderOf(queue)
	r.onStream("FL_J_"+queue, func(ctx context.Context, s jetstream.Stream) error { return s.Purge(ctx) })
	r.onStream("FL_J_"+queue, func(_ context.Context, s jetstream.Stream) error {
		if s.CachedInfo().State.Msgs < 3 {
			return errors.New("the journal is not written again")
		}
		return nil
	})
}

func (r *torture) truncateJournal() {
	queue := r.anyQueue()
	leader := r.leaderOf(queue)
	loss := r.stored(queue)
	r.onStream("FL_J_"+queue, func(ctx context.Context, s jetstream.Stream) error { return s.Purge(ctx, jetstream.WithPurgeKeep(1)) })
	r.killAgent(leader)
	loss.last = r.stored(queue).last
	r.mayForget(loss)
}

// capStream leaves a stream little room for a while. A cap below its contents would have NATS itself delete them.
func (r *torture) capStream(name string, room int64) {
	limit := func(maxBytes func(held int64) int64) {
		r.onStream(name, func(ctx context.Context, s jetstream.Stream) error {
			info := s.CachedInfo()
			info.Config.MaxBytes = maxBytes(int64(info.State.Bytes))
			_, err := r.js.UpdateStream(ctx, info.Config)
			return err
		})
	}
	limit(func(held int64) int64 { return held + room })
	r.waitUpTo(4 * time.Second)
	limit(func(int64) int64 { return -1 })
}

// lowerMaxPayload reloads the servers, and has every agent publish more than they now take.
func (r *torture) lowerMaxPayload() {
	for _, n := range r.cluster.Nodes {
		file := n.Flags[1]
		text, err := os.ReadFile(file)
		if err == nil {
			err = os.WriteFile(file, append(text, "max_payload: 256KB\n"...), 0o600)
		}
		if err != nil {
			r.t.Fatal(err)
		}
		n.Signal(syscall.SIGHUP)
	}
	r.waitUpTo(time.Second)
	for i, c := range r.clients {
		id := fmt.Sprint("large-", i)
		if _, err := c.Publish(r.t.Context(), "plain", client.Message{Data: fmt.Appendf(nil, "%s %0300000d", id, 0)}); err == nil {
			r.ledger.accept(acceptedJob{id: id, kind: "quick"})
		}
	}
}

// restoreQueue puts back a complete backup after the agents have worked on a new, empty stream.
func (r *torture) restoreQueue() {
	const stream = "FL_Q_plain"
	r.cluster.AwaitHealthy()
	r.publishing.Lock()
	defer r.publishing.Unlock()
	operator := harness.StreamOperator{T: r.t, Conn: r.js.Conn()}
	var saved harness.StreamCopy
	r.withoutAgents(func() {
		prefix := fmt.Sprint("saved-", r.random.Uint32(), "-")
		r.cluster.Flood(100, func(int) string { return "fl.q.plain.d.saved" }, func(i int) string { return fmt.Sprint(prefix, i, " quick") })
		for i := range 100 {
			r.ledger.accept(acceptedJob{id: fmt.Sprint(prefix, i), kind: "quick"})
		}
		r.mayForget(r.stored("plain"))
		saved = operator.Backup(stream)
		operator.Request("$JS.API.STREAM.DELETE."+stream, nil)
	})
	r.agents[0].MustRun("setup", "--config", r.agents[0].Dir+"/fairlead.yaml", "--recreate", "plain")
	id := fmt.Sprint("between-", r.random.Uint32())
	r.mustRetry("a job on the new stream", func(ctx context.Context) error {
		_, err := r.clients[0].Publish(ctx, "plain", client.Message{ID: id, Data: []byte(id + " quick")})
		if err == nil && !slices.Contains(harness.SucceededJobs(r.log), id) {
			return errors.New("it has not run")
		}
		return err
	})
	r.withoutAgents(func() { operator.Restore(saved) })
}
