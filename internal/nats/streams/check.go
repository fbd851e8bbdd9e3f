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

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Check tests whether this agent could run the queues. It returns a message for each problem, in the order of the
// queues, or nil if there is none. The agent must be connected to NATS.
//
// It verifies that the server has JetStream, and that each stream exists or can be created. It also verifies that the
// agent's NATS user is allowed to publish, read, receive and finish jobs.
//
// Check creates, changes and stores nothing. It tests the permissions concurrently, with requests that JetStream always
// rejects, such as a publish that names the wrong stream.
func (s *Streams) Check(ctx context.Context, queues []config.Queue) []string {
	// All other checks need the right to receive replies, and a server with JetStream.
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
		return problems // the remaining checks need these rights
	}
	return s.checkFit(ctx, queues)
}

// checkFit checks that no other JetStream domain has these queues, and that the account and the servers have capacity
// for their streams. It returns a message for each problem.
func (s *Streams) checkFit(ctx context.Context, queues []config.Queue) []string {
	if err := s.CheckDomains(ctx, queues); err != nil {
		return strings.Split(err.Error(), "\n")
	}
	if problems := s.predictSetupProblems(ctx, s.allPlans(s.Coordination, queues)); len(problems) > 0 {
		return problems
	}
	return nil
}

// allPlans returns the plans of the bucket, and of all streams that the queues use.
func (s *Streams) allPlans(bucket config.Coordination, queues []config.Queue) []plan {
	plans := []plan{s.bucketPlan(bucket)}
	for _, q := range queues {
		plans = append(plans, s.plans(q)...)
	}
	if s.usesEvents(queues) {
		plans = append(plans, s.eventPlan())
	}
	return plans
}

// checkJetStream returns a message if this identity cannot use JetStream, and "" otherwise.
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

// explainError returns a message for the error of a request to subject. If the server reported a missing permission,
// the message names it. For a timeout, the message suggests that the permission for subject may be missing.
func (s *Streams) explainError(subject string, err error) string {
	if refused := new(wire.NotPermittedError); errors.As(err, &refused) {
		return refused.Sentence()
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, nats.ErrTimeout) {
		return "NATS did not answer in time: this NATS user may lack permission to use " + subject
	}
	return err.Error()
}

// checkRights tests the given rights concurrently, and returns a message for each one that the agent's NATS user lacks.
// Each message starts with the given owner, such as "queue orders". If this agent never leads a queue, checkRights
// skips the rights that only a leader needs.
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
					// Omit the permission's purpose, because the message below already states it.
					refused.Missing = rights.Permission{Direction: r.Direction, Subject: r.Subject, Setup: refused.Missing.Setup}
				}
				found[i] = fmt.Sprintf("%s: may not %s: %s", owner, r.May, s.explainError(r.Subject, err))
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(found, func(p string) bool { return p == "" })
}

// probeRight sends a request that needs the right r and changes nothing. It returns an error if this identity lacks the
// right.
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
		return nil // the server allowed the publish; checkStream tests whether the stream exists
	}
	return err
}

// probeSubscribe subscribes to subject briefly, and returns an error if the server denies the subscription.
func (s *Streams) probeSubscribe(ctx context.Context, subject string) error {
	sub, err := s.wire.NC.SubscribeSync(subject)
	if err != nil {
		return err
	}
	defer func() { _ = sub.Unsubscribe() }()
	return s.awaitDenial(ctx, rights.Subscribe, subject)
}

// awaitDenial returns the permission error if the server denies a publish or subscription that was just sent for
// subject. The server sends that error before it answers a flush, but the client handles it slightly later. So
// awaitDenial flushes, and then polls for about 100 ms.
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

// checkStream returns the problems that would keep this agent from using a stream. It checks that the stream is
// available, and that the agent has the given rights. If the stream differs from its plan, the agent also needs the
// right to update it. If the stream is missing, checkStream tests only the right to create it.
//
// The returned info is nil unless the stream exists, is available and has the "limits" retention policy.
func (s *Streams) checkStream(ctx context.Context, group rights.Group, p plan) (problems []string, info *jetstream.StreamInfo) {
	infoCtx, cancel := context.WithTimeout(ctx, wire.AnswerWait)
	defer cancel()
	stream, err := s.wire.Stream(infoCtx, group.Stream)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return s.checkRights(ctx, group.Owner, []rights.Right{
			rights.Call("STREAM.CREATE", group.Stream, "make stream "+group.Stream+", which does not exist (run fairlead setup as a NATS user that may create streams)"),
		}), nil
	}
	if why := unavailableAdvice(err); why != "" {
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

// unavailableAdvice returns advice for the operator if the result of a stream info request shows that the stream is
// unavailable. That is the case if the request timed out, or if the stream has no leader. Otherwise it returns "".
func unavailableAdvice(err error) string {
	const advice = "check that the stream's servers are running and have a leader"
	switch {
	case errors.Is(err, context.DeadlineExceeded): // a leaf node's hub denies a request without replying
		return "NATS did not answer in time; " + advice + ". Also check that this NATS user has permission to inspect the stream ($JS.API.STREAM.INFO)"
	case refusedWith(err, codeNotAvailable, codeStreamOffline), errors.Is(err, wire.ErrLeaderless):
		return advice
	}
	return ""
}

// checkKind checks that this agent can use the queue's stream of the given kind, and returns a message for each
// problem.
func (s *Streams) checkKind(ctx context.Context, q config.Queue, kind rights.Kind) []string {
	if kind == rights.KindJobs {
		return s.checkQueue(ctx, q)
	}
	problems, _ := s.checkStream(ctx, kind.Rights(s.names, q), planners[kind](s, q))
	return problems
}

// checkQueue checks a queue's job stream and the streams that the queue copies from, and returns a message for each
// problem. If the job stream is missing, it also checks that no other stream uses the same subjects, and that
// [Streams.checkSafeToCreate] allows creating an empty stream.
func (s *Streams) checkQueue(ctx context.Context, q config.Queue) []string {
	group := rights.OfQueue(s.names, q)
	problems, info := s.checkStream(ctx, group, s.queuePlan(q))
	if info == nil && len(problems) == 0 { // the stream is missing, and this identity may create it
		if _, err := s.checkSafeToCreate(ctx, q); err != nil {
			problems = append(problems, fmt.Sprintf("%s: stream %s: %v", group.Owner, group.Stream, err))
		}
	}
	if info == nil {
		other, err := wire.Permitted(ctx, s.wire, "$JS.API.STREAM.NAMES", func(ctx context.Context) (string, error) {
			return s.wire.JS.StreamNameBySubject(ctx, s.names.Subjects(q.Name))
		})
		if err == nil && other != group.Stream { // skip this check if the identity may not list streams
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
