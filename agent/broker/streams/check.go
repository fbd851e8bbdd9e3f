package streams

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/broker/rights"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/config"
)

// Check checks whether this agent could work with NATS: whether the server has JetStream, whether what the queues need exists or may be
// made, and whether this identity may publish, read, take and finish. It returns what is wrong as sentences, in the order of the queues;
// nil when all is well. There must be a connection.
//
// Nothing is made, changed or stored: rights are tried with requests that JetStream itself refuses, for instance a publish that expects
// another stream. Everything is tried at the same time.
func (s *Streams) Check(ctx context.Context, queues []config.Queue) []string {
	// Without these two there is no answer to anything else.
	if err := s.probeSubscribe(ctx, s.wire.NC.NewInbox()+".*"); err != nil {
		return []string{"the agent cannot receive responses from NATS: " + s.explainError(s.names.InboxPrefix()+".>", err)}
	}
	if problem := s.checkJetStream(ctx); problem != "" {
		return []string{problem}
	}
	if problem := s.checkSubscriptions(ctx, len(queues)); problem != "" { // the other checks subscribe too
		return []string{problem}
	}
	var checks []func() []string
	for _, q := range queues {
		for _, kind := range checkOrder {
			if kind.NeededBy(q) {
				checks = append(checks, func() []string { return s.checkKind(ctx, q, kind) })
			}
		}
	}
	if s.usesEvents(queues) {
		checks = append(checks, func() []string { return s.checkEvents(ctx, queues) })
	}
	checks = append(checks, func() []string { return s.checkBucket(ctx, queues) },
		func() []string { return s.checkRights(ctx, "other agents", []rights.Right{rights.Answers(s.names)}) })

	found := make([][]string, len(checks))
	var wg sync.WaitGroup
	slots := make(chan struct{}, 16) // JetStream's API has few workers
	for i, check := range checks {
		wg.Go(func() {
			slots <- struct{}{}
			found[i] = check()
			<-slots
		})
	}
	wg.Wait()
	var problems []string
	for _, p := range found {
		problems = append(problems, p...)
	}
	if len(problems) > 0 {
		return problems // without the rights, JetStream cannot be asked more
	}
	return s.checkFit(ctx, queues)
}

// checkFit checks that the streams of these queues are in the right domain, and that the account has room for them.
func (s *Streams) checkFit(ctx context.Context, queues []config.Queue) []string {
	if err := s.CheckDomains(ctx, queues); err != nil {
		return strings.Split(err.Error(), "\n")
	}
	plans := []plan{s.bucketPlan(s.Coordination)}
	for _, q := range queues {
		plans = append(plans, s.plans(q)...)
	}
	if s.usesEvents(queues) {
		plans = append(plans, s.eventPlan())
	}
	if problems := s.predictSetupProblems(ctx, plans); len(problems) > 0 {
		return problems
	}
	return nil
}

func (s *Streams) checkJetStream(ctx context.Context) string {
	if err := s.probeRight(ctx, rights.Info()); err != nil {
		return "JetStream did not answer: " + s.explainError("$JS.API.INFO", err)
	}
	err := s.wire.API(ctx, wire.AnswerWait, "INFO", struct{}{}, &struct{}{})
	refused := new(wire.APIError)
	switch {
	case errors.Is(err, nats.ErrNoResponders):
		return wire.ErrNoJetStream.Error()
	case errors.As(err, &refused):
		return "JetStream cannot be used by this account: " + refused.Description
	case err != nil:
		return "JetStream did not answer: " + s.explainError("$JS.API.INFO", err)
	}
	return ""
}

// explainError explains an error; when the server has named a missing right, in its words.
func (s *Streams) explainError(subject string, err error) string {
	if refused := new(wire.NotPermittedError); errors.As(err, &refused) {
		return refused.Sentence()
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, nats.ErrTimeout) {
		return "NATS did not answer in time: this NATS user may lack permission to use " + subject
	}
	return err.Error()
}

// checkRights finds out at once which of several rights this identity lacks, and describes them.
func (s *Streams) checkRights(ctx context.Context, owner string, list []rights.Right) []string {
	ctx, cancel := context.WithTimeout(ctx, wire.AnswerWait)
	defer cancel()
	found := make([]string, len(list))
	var wg sync.WaitGroup
	for i, r := range list {
		if r.Leading && s.Follows {
			continue
		}
		wg.Go(func() {
			if err := s.probeRight(ctx, r); err != nil {
				if refused := new(wire.NotPermittedError); errors.As(err, &refused) {
					refused.Missing = rights.Permission{Direction: r.Direction, Subject: r.Subject, Setup: refused.Missing.Setup} // the rest is said before it
				}
				found[i] = fmt.Sprintf("%s: may not %s: %s", owner, r.May, s.explainError(r.Subject, err))
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(found, func(p string) bool { return p == "" })
}

// probeRight sends a request that needs a right and changes nothing. It returns an error if this identity lacks the right.
func (s *Streams) probeRight(ctx context.Context, r rights.Right) error {
	if r.Direction == rights.Subscribe {
		return s.probeSubscribe(ctx, r.Tried())
	}
	m := &nats.Msg{Subject: r.Tried(), Header: r.Header, Data: []byte(r.Body)}
	if r.Silent {
		if err := s.wire.NC.PublishMsg(m); err != nil {
			return err
		}
		return s.awaitDenial(ctx, rights.Publish, m.Subject)
	}
	_, err := wire.Permitted(ctx, s.wire, m.Subject, func(ctx context.Context) (*nats.Msg, error) { return s.wire.NC.RequestMsgWithContext(ctx, m) })
	if errors.Is(err, nats.ErrNoResponders) {
		return nil // it was sent, which is what is to be shown; the streams were looked at before
	}
	return err
}

// probeSubscribe subscribes for a moment.
func (s *Streams) probeSubscribe(ctx context.Context, subject string) error {
	sub, err := s.wire.NC.SubscribeSync(subject)
	if err != nil {
		return err
	}
	defer func() { _ = sub.Unsubscribe() }()
	return s.awaitDenial(ctx, rights.Subscribe, subject)
}

// awaitDenial waits until the server has refused the use of a subject, if it does. It refuses before it answers the flush
// that follows; the client hears of it a moment later.
func (s *Streams) awaitDenial(ctx context.Context, dir rights.Direction, subject string) error {
	if err := s.wire.NC.FlushWithContext(ctx); err != nil {
		return err
	}
	for range 20 {
		if denied := s.wire.Denied(dir, subject); denied != nil {
			return denied
		}
		select {
		case <-time.After(5 * time.Millisecond):
		case <-ctx.Done():
		}
	}
	return nil
}

// checkStream checks that a stream exists, and tries each request that agents send about it.
func (s *Streams) checkStream(ctx context.Context, group rights.Group, p plan) (problems []string, info *jetstream.StreamInfo) {
	infoCtx, cancel := context.WithTimeout(ctx, wire.AnswerWait)
	defer cancel()
	stream, err := s.wire.Stream(infoCtx, group.Stream)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return s.checkRights(ctx, group.Owner, []rights.Right{
			rights.Call("STREAM.CREATE", group.Stream, "make stream "+group.Stream+", which does not exist (run fairlead setup as a NATS user that may create streams)"),
		}), nil
	}
	if why := unavailableAdvice(stream, err); why != "" {
		return []string{fmt.Sprintf("%s: stream %s is unavailable: %s", group.Owner, group.Stream, why)}, nil
	}
	if err != nil {
		return []string{fmt.Sprintf("%s: this NATS user may not inspect stream %s: %s", group.Owner, group.Stream, s.explainError("$JS.API.STREAM.INFO."+group.Stream, err))}, nil
	}
	info = stream.CachedInfo()
	if info.Config.Retention != jetstream.LimitsPolicy {
		return []string{fmt.Sprintf("%s: stream %s exists with %s retention and was not created by Fairlead: rename the queue or remove the stream", group.Owner, group.Stream, info.Config.Retention)}, nil
	}
	list := group.List
	if _, different := p.desiredConfig(info.Config); different {
		list = append(slices.Clip(list), rights.Call("STREAM.UPDATE", group.Stream, "change stream "+group.Stream+" to match the configuration"))
	}
	return s.checkRights(ctx, group.Owner, list), info
}

// unavailableAdvice says what to check if a look at a stream shows that no server leads it, and returns "" otherwise.
func unavailableAdvice(stream jetstream.Stream, err error) string {
	const advice = "check that the stream's servers are running and have a leader"
	switch {
	case errors.Is(err, context.DeadlineExceeded): // the hub of a leaf node refuses a right by silence
		return "NATS did not answer in time; " + advice + ". Also check that this NATS user has permission to inspect the stream ($JS.API.STREAM.INFO)"
	case refusedWith(err, codeNotAvailable, codeStreamOffline):
		return advice
	case err == nil && stream.CachedInfo().Cluster != nil && stream.CachedInfo().Cluster.Leader == "":
		return advice
	}
	return ""
}

// checkKind returns the problems of one of a queue's streams.
func (s *Streams) checkKind(ctx context.Context, q config.Queue, kind rights.Kind) []string {
	if kind == rights.KindJobs {
		return s.checkQueue(ctx, q)
	}
	problems, _ := s.checkStream(ctx, kind.Rights(s.names, q), planners[kind](s, q))
	return problems
}

func (s *Streams) checkQueue(ctx context.Context, q config.Queue) []string {
	group := rights.OfQueue(s.names, q)
	problems, info := s.checkStream(ctx, group, s.queuePlan(q))
	if info == nil && len(problems) == 0 { // it does not exist, and this identity may create it
		if _, err := s.checkSafeToCreate(ctx, q); err != nil {
			problems = append(problems, fmt.Sprintf("%s: stream %s: %v", group.Owner, group.Stream, err))
		}
	}
	if info == nil {
		other, err := wire.Permitted(ctx, s.wire, "$JS.API.STREAM.NAMES", func(ctx context.Context) (string, error) {
			return s.wire.JS.StreamNameBySubject(ctx, s.names.Subjects(q.Name))
		})
		if err == nil && other != group.Stream { // an identity that may not ask need not be told
			problems = append(problems, fmt.Sprintf("%s: stream %s already uses subjects of %s: choose another nats.prefix or queue name, or change that stream's subjects", group.Owner, other, s.names.Subjects(q.Name)))
		}
	}
	return append(problems, s.checkSources(ctx, q)...)
}

func (s *Streams) checkBucket(ctx context.Context, queues []config.Queue) []string {
	leased := slices.ContainsFunc(queues, func(q config.Queue) bool { return q.SingleActiveConsumer })
	group := rights.OfBucket(s.names, leased)
	problems, _ := s.checkStream(ctx, group, plan{configure: func(*jetstream.StreamConfig) {}})
	return problems
}
