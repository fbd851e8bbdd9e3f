package broker

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m)
}

// patience is how long a test waits for what must happen; nothing in a passing test takes nearly as long.
const patience = 20 * time.Second

// rig is one agent's side of a queue on a server in this process.
type rig struct {
	*Client
	t     testing.TB
	nats  *externalServer              // nil with an embedded server
	q     config.Queue                 // in force
	last  atomic.Uint64                // the newest message that was published
	force atomic.Pointer[config.Queue] // the same, for other goroutines
	seat  func() *member               // the agent's part in the queue, which begins when it is needed

	leaderPatience time.Duration // of that part; 0 is the default
	away           atomic.Bool   // that part has not been told yet that the connection is back
}

// definition returns a queue of three levels, the middle one by default, that shares fairly.
func definition(change func(*config.Queue)) config.Queue {
	q := config.Queue{
		Name: "orders", Levels: 3, DefaultPriority: 1, FairShare: config.FairShare{Enabled: true},
		AckWait: 30 * time.Second, DedupWindow: 2 * time.Minute,
		Storage: config.Storage{Type: "file", Replicas: 1, Compression: "s2"},
	}
	if change != nil {
		change(&q)
	}
	return q
}

// arrivalOrder switches fair share off.
func arrivalOrder(q *config.Queue) { q.FairShare.Enabled = false }

// newRig starts a server with the embedded server's payload limit, an agent, the bucket and the queue's stream. It works on the
// real clock too, but a test that waits should run in bubble.Test.
func newRig(t testing.TB, change func(*config.Queue)) *rig {
	t.Helper()
	return newExternalServer(t, func(o *server.Options) { o.MaxPayload = 8 << 20 }).rig(change)
}

// another is a second agent on the same server.
func (r *rig) another() *rig {
	r.t.Helper()
	return r.nats.rig(func(q *config.Queue) { *q = r.q })
}

// connect returns a connected client. It fills in the bucket, the agent and the logger unless o has them.
func connect(t testing.TB, o Options) *Client {
	t.Helper()
	o.Bucket, o.Agent = cmp.Or(o.Bucket, "fairlead"), cmp.Or(o.Agent, "test")
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	c, err := Connect(testContext(t), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if !c.Connected() {
		t.Fatal("not connected")
	}
	return c
}

// rigOf sets up what an agent needs to work on a queue.
func rigOf(t testing.TB, c *Client, q config.Queue) *rig {
	t.Helper()
	r := &rig{Client: c, t: t, q: q}
	r.force.Store(&q)
	r.seat = sync.OnceValue(func() *member { return r.join(r.Boot()) })

	r.Room = func(_ string, room leader.Room, done func(*leader.Answer)) {
		r.seat().Post(func(m *leader.Member) { m.Do(leader.Do{Room: &room}, done) })
	}
	r.Lead = func(ctx context.Context, _ string, d leader.Do) (*leader.Answer, error) {
		for pause := time.Millisecond; ; pause = min(2*pause, 100*time.Millisecond) {
			if a, err := r.seat().Do(ctx, d); err == nil || ctx.Err() != nil {
				return a, err
			}
			time.Sleep(pause)
		}
	}
	if err := r.Streams.EnsureBucket(testContext(r.t), config.Coordination{}); err != nil {
		r.t.Fatal(err)
	}
	r.Bucket().Start()
	wait(r.t, r.Bucket().Loaded(), "the bucket's first snapshot")
	r.define(r.q)
	return r
}

// define puts a definition in force.
func (r *rig) define(q config.Queue) {
	r.t.Helper()
	r.q = q
	r.force.Store(&q)
	if err := r.Streams.Ensure(testContext(r.t), q); err != nil {
		r.t.Fatal(err)
	}
}

// testContext is a context that ends before the test's patience does.
func testContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	return ctx
}

// wait returns what comes out of ch.
func wait[T any](t testing.TB, ch <-chan T, what string) T {
	t.Helper()
	select {
	case v := <-ch:
		return v
	case <-time.After(patience):
		t.Fatalf("waited in vain for %s", what)
		panic("unreachable")
	}
}

// until asks again and again, for what nobody announces.
func until(t testing.TB, what string, ok func() bool) {
	t.Helper()
	bubble.Until(t, patience, what, ok)
}

// noteStored notes a message that was published. Several goroutines may publish.
func (r *rig) noteStored(seq uint64) {
	for last := r.last.Load(); seq > last && !r.last.CompareAndSwap(last, seq); last = r.last.Load() {
	}
}

// publish stores one message as the socket would.
func (r *rig) publish(level int, key, data string) Receipt {
	r.t.Helper()
	receipt, err := r.Publish(testContext(r.t), r.q, Publication{Level: level, Key: key, Data: []byte(data)})
	if err != nil {
		r.t.Fatal(err)
	}
	r.noteStored(receipt.Seq)
	return receipt
}

// publishRaw publishes as any NATS client can, past all of Fairlead's checks, and returns the sequence.
func (r *rig) publishRaw(subject, data string, headers ...string) uint64 {
	r.t.Helper()
	m := &nats.Msg{Subject: r.names.SubjectPrefix(r.q.Name) + subject, Data: []byte(data), Header: nats.Header{}}
	for i := 0; i < len(headers); i += 2 {
		m.Header[headers[i]] = []string{headers[i+1]}
	}
	ack, err := r.wire.JS.PublishMsg(testContext(r.t), m)
	if err != nil {
		r.t.Fatal(err)
	}
	r.noteStored(ack.Sequence)
	return ack.Sequence
}

// backlog publishes n messages on a subject, numbered from 0, and returns when they are stored.
func (r *rig) backlog(n int, subject string) {
	r.t.Helper()
	before := r.stored()
	for i := range n {
		if err := r.wire.NC.Publish(r.names.SubjectPrefix(r.q.Name)+subject, fmt.Append(nil, i)); err != nil {
			r.t.Fatal(err)
		}
	}
	until(r.t, "the backlog is stored", func() bool { return r.stored() == before+uint64(n) })
}

// stored counts the messages in the queue's stream.
func (r *rig) stored() uint64 {
	r.t.Helper()
	messages, _ := r.streamState()
	return messages
}

// streamState returns the number of messages in the queue's stream, and the highest sequence that it has ever had.
func (r *rig) streamState() (messages, lastSeq uint64) {
	r.t.Helper()
	info, err := r.wire.Subjects(testContext(r.t), r.names.Stream(r.q.Name), "")
	if err != nil {
		r.t.Fatal(err)
	}
	return info.State.Messages, info.State.LastSeq
}

// take takes n messages as an app would, through the queue's leader.
func (r *rig) take(n int) []*Message {
	r.t.Helper()
	r.seat().Post(func(m *leader.Member) { m.Stored(r.last.Load()) })
	var got []*Message
	for len(got) < n {
		taken, no := r.seat().take(r.t, n-len(got))
		for i := range taken {
			got = append(got, r.Taken(r.q.Name, &taken[i], no, time.Now(), nil))
		}
	}
	return got
}

// settle says what became of a message.
func (r *rig) settle(m *Message, result queue.Result, reason string) {
	r.t.Helper()
	r.settleExpecting(queue.OK, m, result, reason)
}

// settleExpecting settles a message, and wants an answer.
func (r *rig) settleExpecting(want queue.Status, m *Message, result queue.Result, reason string) {
	r.t.Helper()
	if st := r.seat().settle(r.t, queue.Settlement{Seq: m.Seq, Delivery: journal.Delivery{Boot: m.Boot, Take: m.Take}, Result: result, Reason: reason}); st != want {
		r.t.Fatalf("%s of message %d: %s, want %s", result, m.Seq, st, want)
	}
}

// finish takes a message, and acks it.
func (r *rig) finish() *Message {
	r.t.Helper()
	m := r.take(1)[0]
	r.settle(m, queue.Ack, "")
	return m
}

// countUnfinished is how many messages are not finished. What is finished can stay in the stream for a while.
func (r *rig) countUnfinished() int {
	r.t.Helper()
	a, err := r.seat().Do(testContext(r.t), leader.Do{Numbers: new(int)})
	if err != nil || a.Numbers == nil {
		return -1
	}
	n := 0
	for _, l := range a.Numbers.Levels {
		n += l.Waiting + l.InFlight + l.Later
	}
	return n
}

// awaitFinished waits until all messages are finished.
func (r *rig) awaitFinished() {
	r.t.Helper()
	until(r.t, "all messages are finished", func() bool { return r.countUnfinished() == 0 })
}

func payloads(messages []*Message) string {
	s := ""
	for _, m := range messages {
		s += string(m.Data) + " "
	}
	return s
}
