package streams

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// surveyConcurrency is the largest number of stream info requests that a Survey has in flight. A server drops all
// pending JetStream API requests when there are 10,000 (JSDefaultRequestQueueLimit), and 200 agents that start together
// must stay well below that.
const surveyConcurrency = 32

// Survey fetches the state and configuration of many streams concurrently, so that setup need not wait for each request
// in turn.
//
// The results can be seconds old when they are used, so they serve only to skip queues that are up to date. If a queue
// needs a change, or if one of its streams could not be read, [Streams.Ensure] reads that queue's streams again and
// reports any errors and warnings.
//
// Use a Survey for only one pass over the queues. It is safe for concurrent use.
type Survey struct {
	s       *Streams
	results map[string]*surveyResult // by stream name; the map is not modified after startSurvey
	cancel  context.CancelFunc
	ended   chan struct{}
}

// surveyResult is the result of one stream info request. Its other fields are valid once done is closed.
type surveyResult struct {
	done    chan struct{}
	info    *jetstream.StreamInfo // nil after any error
	missing bool                  // JetStream reported that the stream does not exist
	err     error
}

// Survey starts fetching the infos of the queues' streams in the background, and returns at once. The caller must close
// the survey.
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

// startSurvey starts fetching stream infos in the background. It requests the journal streams of the given queues
// first, because [Survey.CheckDomains] waits for them. It then requests the other named streams, in the given order.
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
				if i >= len(queues) { // the code that needs this stream repeats a denied request, and reports it
					defer s.wire.Optional(rights.Publish, "$JS.API.STREAM.INFO."+name)()
				}
				v.read(ctx, name)
				return nil
			})
		}
		_ = reads.Wait() // each result is stored in v.results
	}()
	return v
}

func (v *Survey) read(ctx context.Context, name string) {
	r := v.results[name]
	defer close(r.done)
	stream, err := wire.Roughly(v.s.wire.Stream(ctx, name))
	if err == nil {
		r.info = stream.CachedInfo()
	}
	r.missing, r.err = errors.Is(err, jetstream.ErrStreamNotFound), err
}

// Close cancels the requests that are still in flight, and waits for them to end.
func (v *Survey) Close() {
	v.cancel()
	<-v.ended
}

// awaitResult waits for the survey's request about the named stream, and returns its result. For a stream that is not
// part of the survey, it returns an empty result.
func (v *Survey) awaitResult(name string) *surveyResult {
	r := v.results[name]
	if r == nil {
		return &surveyResult{}
	}
	<-r.done
	return r
}

// Missing returns those of the queues for which the survey has found neither a job stream nor a journal.
func (v *Survey) Missing(queues []config.Queue) (missing []config.Queue) {
	for _, q := range queues {
		if v.awaitResult(v.s.names.Journal(q.Name)).missing && v.awaitResult(v.s.names.Stream(q.Name)).missing {
			missing = append(missing, q)
		}
	}
	return missing
}

// Undecided returns an error if a transient failure has kept the survey from finding out whether the queue exists.
// [Survey.Missing] leaves such a queue out, although [Survey.Ensure] might create it.
func (v *Survey) Undecided(q config.Queue) (err error) {
	for _, name := range []string{v.s.names.Journal(q.Name), v.s.names.Stream(q.Name)} {
		switch r := v.awaitResult(name); {
		case r.info != nil:
			return nil
		case r.err != nil && !r.missing && isTransient(r.err):
			err = fmt.Errorf("stream %s cannot be set up: %w", name, wire.Making(r.err))
		}
	}
	return err
}

// matches reports whether the survey found the stream of plan p with the planned configuration.
func (v *Survey) matches(p plan) bool {
	info := v.awaitResult(p.name).info
	if info == nil || info.Config.Retention != jetstream.LimitsPolicy {
		return false
	}
	_, different := p.desiredConfig(info.Config)
	return !different
}

// upToDate reports whether, according to the survey, [Streams.Ensure] has nothing to change or to report for the queue.
func (v *Survey) upToDate(q config.Queue) bool {
	journal := v.awaitResult(v.s.names.Journal(q.Name)).info
	if v.s.Fixed {
		return v.matches(v.s.queuePlan(q)) && journal != nil
	}
	matching := true
	// Wait for every result. While a survey request is in flight, a denial of Ensure's own request could count as
	// optional.
	for _, p := range v.s.requiredPlans(q) {
		matching = v.matches(p) && matching
	}
	subscribed := len(q.Subscribe) == 0 || v.subscriptionIsValid(q)
	return matching && subscribed && journal.State.Msgs > 0 // an empty journal still needs its first records
}

// subscriptionIsValid reports whether the event stream matches its plan, and has reached the sequence at which the
// queue's subscription starts.
func (v *Survey) subscriptionIsValid(q config.Queue) bool {
	events, queue := v.s.eventPlan(), v.awaitResult(v.s.names.Stream(q.Name)).info
	if !v.matches(events) || queue == nil {
		return false
	}
	start, _ := strconv.ParseUint(queue.Config.Metadata[subscriptionKey], 10, 64)
	return start <= v.awaitResult(events.name).info.State.LastSeq+1
}

// Ensure is like [Streams.Ensure], but sends no request if the survey shows that the queue is up to date.
func (v *Survey) Ensure(ctx context.Context, q config.Queue) error {
	if !v.upToDate(q) {
		return v.s.Ensure(ctx, q)
	}
	v.s.recordMismatch(q.Name, "")
	for _, p := range v.s.requiredPlans(q) {
		if info := v.awaitResult(p.name).info; info != nil {
			v.s.noteSize(ctx, p, info, nil)
		}
	}
	return nil
}

// AllowGroups is like [Streams.AllowGroups], but sends no request if the survey shows that the queue is up to date and
// needs no change.
func (v *Survey) AllowGroups(ctx context.Context, q config.Queue) error {
	if v.upToDate(q) && !groupsOf(v.awaitResult(v.s.names.Stream(q.Name)).info.Config).needsEnabling() {
		return nil
	}
	return v.s.AllowGroups(ctx, q.Name)
}
