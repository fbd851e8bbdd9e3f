package streams

import (
	"context"
	"errors"
	"strconv"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/broker/rights"
	"github.com/fairlead/fairlead/config"
)

// surveyConcurrency bounds the requests of a survey. A server drops all waiting requests of its JetStream API when there are 10,000
// (JSDefaultRequestQueueLimit), and 200 agents that start together must stay well below that.
const surveyConcurrency = 32

// Survey reads the descriptions of many streams concurrently, so that setup need not wait for each in turn.
//
// A description can be seconds old when it is used, so nothing is written on its basis. If it shows that a queue needs a change, or if
// it could not be read, [Streams.Ensure] reads that queue's streams again. Errors and warnings come from there.
//
// A Survey is for one pass over the queues, and is safe for several goroutines.
type Survey struct {
	s       *Streams
	results map[string]*surveyResult // by stream; the map does not change
	cancel  context.CancelFunc
	ended   chan struct{}
}

// surveyResult is the result of one request. Its other fields are set when done is closed.
type surveyResult struct {
	done    chan struct{}
	info    *jetstream.StreamInfo // nil after any error
	missing bool                  // JetStream says that there is no such stream
}

// Survey begins to read the streams of some queues, and returns at once. The caller must close the survey.
func (s *Streams) Survey(ctx context.Context, queues []config.Queue) *Survey {
	var others []string
	if config.AnySubscribes(queues) && !s.Fixed {
		others = append(others, s.names.EventStream())
	}
	for _, q := range queues {
		if s.Fixed {
			others = append(others, s.names.Stream(q.Name))
			continue
		}
		for _, p := range s.requiredPlans(q) {
			others = append(others, p.name)
		}
	}
	return s.startSurvey(ctx, queues, others)
}

// startSurvey reads the journals of some queues, which the check of domains waits for, and then other streams in the given order.
func (s *Streams) startSurvey(ctx context.Context, queues []config.Queue, others []string) *Survey {
	ctx, cancel := context.WithCancel(ctx)
	v := &Survey{s: s, results: map[string]*surveyResult{}, cancel: cancel, ended: make(chan struct{})}
	var order []string
	add := func(name string) {
		if v.results[name] == nil {
			v.results[name] = &surveyResult{done: make(chan struct{})}
			order = append(order, name)
		}
	}
	for _, q := range queues {
		add(s.names.Journal(q.Name))
	}
	for _, name := range others {
		add(name)
	}
	go func() {
		defer close(v.ended)
		var reads errgroup.Group
		reads.SetLimit(surveyConcurrency)
		for i, name := range order {
			reads.Go(func() error {
				if i >= len(queues) { // whoever needs this stream repeats a refused request, and reports it
					defer s.wire.Optional(rights.Publish, "$JS.API.STREAM.INFO."+name)()
				}
				v.read(ctx, name)
				return nil
			})
		}
		_ = reads.Wait() // each reading holds its own result
	}()
	return v
}

func (v *Survey) read(ctx context.Context, name string) {
	r := v.results[name]
	defer close(r.done)
	stream, err := v.s.wire.Stream(ctx, name)
	if err == nil {
		r.info = stream.CachedInfo()
	}
	r.missing = errors.Is(err, jetstream.ErrStreamNotFound)
}

// Close cancels the requests that are still under way, and waits for them.
func (v *Survey) Close() {
	v.cancel()
	<-v.ended
}

// awaitResult waits for the reading of a stream. Nothing is known about a stream that is not part of the survey.
func (v *Survey) awaitResult(name string) *surveyResult {
	r := v.results[name]
	if r == nil {
		return &surveyResult{}
	}
	<-r.done
	return r
}

// matches reports whether a stream was found as planned.
func (v *Survey) matches(p plan) bool {
	info := v.awaitResult(p.name).info
	if info == nil || info.Config.Retention != jetstream.LimitsPolicy {
		return false
	}
	_, different := p.desiredConfig(info.Config)
	return !different
}

// upToDate reports whether [Streams.Ensure] would have found nothing to change or to report for a queue.
func (v *Survey) upToDate(q config.Queue) bool {
	journal := v.awaitResult(v.s.names.Journal(q.Name)).info
	if v.s.Fixed {
		return v.matches(v.s.queuePlan(q)) && journal != nil
	}
	matching := true
	for _, p := range v.s.requiredPlans(q) { // wait for all, or a refusal of Ensure's own request could count as optional
		matching = v.matches(p) && matching
	}
	subscribed := len(q.Subscribe) == 0 || v.subscriptionIsValid(q)
	return matching && subscribed && journal.State.Msgs > 0 // an empty journal still needs its first records
}

// subscriptionIsValid reports whether the event stream is as planned, and has reached the start of a queue's subscription.
func (v *Survey) subscriptionIsValid(q config.Queue) bool {
	events, queue := v.s.eventPlan(), v.awaitResult(v.s.names.Stream(q.Name)).info
	if !v.matches(events) || queue == nil {
		return false
	}
	start, _ := strconv.ParseUint(queue.Config.Metadata[subscriptionKey], 10, 64)
	return start <= v.awaitResult(events.name).info.State.LastSeq+1
}

// Ensure is [Streams.Ensure] without a request for a queue that is up to date.
func (v *Survey) Ensure(ctx context.Context, q config.Queue) error {
	if !v.upToDate(q) {
		return v.s.Ensure(ctx, q)
	}
	v.s.recordMismatch(q.Name, "")
	return nil
}

// AllowGroups is [Streams.AllowGroups] without a request for a queue that is up to date and needs no change.
func (v *Survey) AllowGroups(ctx context.Context, q config.Queue) error {
	if v.upToDate(q) && !groupsOf(v.awaitResult(v.s.names.Stream(q.Name)).info.Config).needsEnabling() {
		return nil
	}
	return v.s.AllowGroups(ctx, q.Name)
}
