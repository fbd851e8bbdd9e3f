package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// attributeRow names an attribute and a value for it.
type attributeRow struct {
	field string // in client.Message, and in every view
	value any
	needs string // another attribute that must be set too, or ""
}

// attributeRows has a row for each attribute that a publisher sets and every view of the job shows.
var attributeRows = []attributeRow{
	{field: "ID", value: "invoice-17"},
	{field: "Kind", value: "billing.send"},
	{field: "Lock", value: "doc 17/ü"},
	{field: "LockLimit", value: 3, needs: "Lock"},
}

// Each attribute is published with as few others as possible, because a lock, for example, turns off some fast paths.
func TestEveryViewShowsEveryAttribute(t *testing.T) {
	for _, row := range attributeRows {
		for name, history := range map[string]*config.History{"history": {MaxAge: 24 * time.Hour, MaxJobs: 100}, "no history": nil} {
			t.Run(row.field+"/"+name, func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					var listen config.Listen
					a := startAgent(t, func(cfg *config.Config) { cfg.Queues[0].History, listen = history, cfg.Listen })
					v := &jobViews{t: t, row: row, history: history != nil, app: clientOf(t, a, listen.Socket), operator: clientOf(t, a, listen.AdminSocket)}
					v.followRetries()
					v.followBatchLine()
					v.followDelay()
					v.followCancellations()
					v.followReplacement()
				})
			})
		}
	}
}

// jobViews takes jobs with one attribute through their lives, and checks every view on the way. The queue has one
// unfinished job at a time, except while a job is replaced.
type jobViews struct {
	t             *testing.T
	row           attributeRow
	history       bool
	app, operator *client.Client
}

func (v *jobViews) followRetries() {
	seq := v.publish(client.Message{}).Seq
	v.checkWaiting(seq)
	d := v.pull(client.Frames)
	v.checkJob(seq, api.JobRunning)
	v.settle(api.Settlement{Token: d.Token, Result: api.Nack, Delay: "1s"})
	v.checkJob(seq, api.JobRetrying)
	v.settle(api.Settlement{Token: v.pull(client.NDJSON).Token, Result: api.Reject})

	eventually(v.t, "the dead letter is stored", func() bool {
		dead, err := v.operator.Dead(v.t.Context(), "orders", 10)
		return err == nil && len(dead.Dead) > 0
	})
	dead, err := v.operator.Dead(v.t.Context(), "orders", 10)
	v.must(err)
	v.checkList("the list of dead letters", dead.Dead)
	letter, err := v.operator.DeadLetter(v.t.Context(), "orders", seq)
	v.must(err)
	v.check("the dead letter", *letter)
	v.checkJob(seq, api.JobDead)

	retried, err := v.operator.RetryDead(v.t.Context(), "orders", api.DeadRetry{Seqs: []uint64{seq}})
	if err != nil || len(retried.Jobs) != 1 {
		v.t.Fatalf("retrying the dead letter: %+v, %v", retried, err)
	}
	v.checkWaiting(retried.Jobs[0].Seq)
	v.ack(v.pull(client.Frames))
}

func (v *jobViews) followBatchLine() {
	line := api.BatchMessage{Data: json.RawMessage(`"m"`), Dedup: api.DedupNone}
	setAttribute(&line, v.row)
	text, err := json.Marshal(line)
	v.must(err)
	var seq uint64
	v.must(v.app.PublishBatch(v.t.Context(), "orders", bytes.NewReader(text), func(l client.BatchLine) error {
		seq = l.Result.Seq
		return nil
	}))
	v.checkWaiting(seq)

	ctx, stop := context.WithTimeout(v.t.Context(), time.Minute)
	defer stop()
	var handled []client.Message
	v.must(v.app.Work(ctx, "primary", 1, func(_ context.Context, m *client.Message) error {
		handled = append(handled, *m)
		stop()
		return nil
	}))
	v.checkList("the handler's message", handled)
}

func (v *jobViews) followDelay() {
	v.publish(client.Message{Delay: 2 * time.Second})
	delayed, err := v.operator.Delayed(v.t.Context(), "orders", 10)
	v.must(err)
	v.checkList("the list of delayed jobs", delayed.Delayed)
	v.checkState(api.JobDelayed)
	d, err := v.app.Next(v.t.Context(), "primary", time.Minute, 0)
	if d == nil {
		v.t.Fatalf("the delayed job was not delivered: %v", err)
	}
	v.check("the delivery of a delayed job", *d)
	v.ack(*d)
}

func (v *jobViews) followCancellations() {
	v.must(v.operator.CancelDelayed(v.t.Context(), "orders", v.publish(client.Message{Delay: time.Hour}).Delayed))
	_, err := v.operator.Cancel(v.t.Context(), "orders", api.CancelRequest{Seq: v.publish(client.Message{}).Seq})
	v.must(err)
	v.checkEnded(api.JobCancelled, 2)
}

// The leader knows a delayed version only from its publisher's announcement, and later from the journal.
func (v *jobViews) followReplacement() {
	for _, delay := range []time.Duration{time.Hour, 0, 0} {
		v.publish(client.Message{Key: "globex", Replace: "true", Delay: delay})
	}
	v.checkEnded(api.JobReplaced, 2)
}

// setAttribute sets an attribute, and the one that it needs, in the struct that job points to. Every job also gets an
// id, because only then can a lookup rebuild the job from the index instead of reading it.
func setAttribute(job any, attribute attributeRow) {
	for _, row := range attributeRows {
		if row.field == attribute.field || row.field == attribute.needs || row.field == "ID" {
			reflect.ValueOf(job).Elem().FieldByName(row.field).Set(reflect.ValueOf(row.value))
		}
	}
}

func (v *jobViews) publish(m client.Message) api.Published {
	v.t.Helper()
	if m.Replace == "" {
		m.Dedup = api.DedupNone
	}
	setAttribute(&m, v.row)
	published, err := v.app.Publish(v.t.Context(), "orders", m)
	v.must(err)
	return published
}

func (v *jobViews) pull(format client.Format) api.Delivery {
	v.t.Helper()
	got, err := v.app.Pull(v.t.Context(), client.PullRequest{Capsule: "primary", Wait: time.Minute, Format: format})
	v.must(err)
	v.checkList("the delivery", got.Deliveries)
	return got.Deliveries[0]
}

func (v *jobViews) settle(s api.Settlement) {
	v.t.Helper()
	results, err := v.app.Settle(v.t.Context(), []api.Settlement{s})
	if err != nil || results[0].Status != api.StatusOK {
		v.t.Fatalf("%s: %+v, %v", s.Result, results, err)
	}
}

// ack finishes a job while a caller waits for it. Without a history, only that caller sees the ended job.
func (v *jobViews) ack(d api.Delivery) {
	v.t.Helper()
	var job *api.Job
	waited := make(chan error, 1)
	go func() {
		var err error
		job, err = v.app.Wait(v.t.Context(), "orders", client.JobRef{Seq: d.Seq})
		waited <- err
	}()
	synctest.Wait() // the wait has reached the leader
	v.settle(api.Settlement{Token: d.Token, Result: api.Ack})
	v.must(<-waited)
	v.check("the result of a wait", *job)
	if v.history {
		v.checkJob(d.Seq, api.JobDone)
	}
}

func (v *jobViews) checkWaiting(seq uint64) {
	v.t.Helper()
	peeked, err := v.operator.Peek(v.t.Context(), client.PeekRequest{Queue: "orders"})
	v.must(err)
	v.checkList("the peek", peeked.Messages)
	v.checkJob(seq, api.JobWaiting)
}

// checkJob checks the lookup of a job by its sequence, and the lists that have it.
func (v *jobViews) checkJob(seq uint64, state api.JobState) {
	v.t.Helper()
	job, err := v.app.Job(v.t.Context(), "orders", client.JobRef{Seq: seq})
	if err != nil || job.State != state {
		v.t.Fatalf("job %d is %+v, %v; want %s", seq, job, err, state)
	}
	v.check("the lookup of a "+string(state)+" job", *job)
	v.checkState(state)
}

// checkState checks the list of the jobs in a state, and the lookup by their id. It returns their number.
func (v *jobViews) checkState(state api.JobState) int {
	v.t.Helper()
	list, err := v.operator.Jobs(v.t.Context(), "orders", api.JobQuery{State: state})
	v.must(err)
	v.checkList("the list of "+string(state)+" jobs", list.Jobs)
	byID, err := v.operator.Jobs(v.t.Context(), "orders", api.JobQuery{ID: list.Jobs[0].ID, State: state})
	v.must(err)
	v.checkList("the lookup by id of "+string(state)+" jobs", byID.Jobs)
	return len(list.Jobs)
}

// checkEnded checks the history's entries in a state, if the queue has a history.
func (v *jobViews) checkEnded(state api.JobState, want int) {
	v.t.Helper()
	if !v.history {
		return
	}
	synctest.Wait() // the end of a delayed job is recorded in the background
	if got := v.checkState(state); got != want {
		v.t.Errorf("the history has %d %s jobs, want %d", got, state, want)
	}
}

// checkList checks every job in a slice, which must not be empty.
func (v *jobViews) checkList(view string, jobs any) {
	v.t.Helper()
	list := reflect.ValueOf(jobs)
	if list.Len() == 0 {
		v.t.Fatalf("%s is empty", view)
	}
	for _, job := range list.Seq2() {
		v.check(view, job.Interface())
	}
}

func (v *jobViews) check(view string, job any) {
	v.t.Helper()
	if got := reflect.ValueOf(job).FieldByName(v.row.field); !got.IsValid() || got.Interface() != v.row.value {
		v.t.Errorf("%s does not have %s = %v: %+v", view, v.row.field, v.row.value, job)
	}
}

func (v *jobViews) must(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}
