package streams

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
)

// ErrSharedPrefix reports that another JetStream domain has a queue of the same prefix and name. Subjects cross leaf nodes, so each
// domain would store the other's jobs, and each leader answer the other's agents.
var ErrSharedPrefix = errors.New("another JetStream domain uses the same nats.prefix")

// domainProbeTimeout is how long the answer of another domain may take.
const domainProbeTimeout = 300 * time.Millisecond

// CheckDomains returns an error that wraps [ErrSharedPrefix] if another domain has one of the queues. It is for the start, and takes
// no time on a server without a domain that has the queues already.
func (s *Streams) CheckDomains(ctx context.Context, queues []config.Queue) error {
	v := s.startSurvey(ctx, queues, nil)
	defer v.Close()
	return v.CheckDomains(ctx, queues)
}

// CheckDomains is [Streams.CheckDomains] for queues of the survey.
func (v *Survey) CheckDomains(ctx context.Context, queues []config.Queue) error {
	s := v.s
	inDomain := s.wire.NC.Domain() != "" || s.wire.NC.Current().ConnectedDomain() != ""
	errs := make([]error, len(queues))
	var all sync.WaitGroup
	for i, q := range queues {
		// The probes need no bound. They do not go to the JetStream API, and they spend their time waiting for an echo.
		if journal := v.awaitResult(s.names.Journal(q.Name)); inDomain || journal.missing {
			all.Go(func() { errs[i] = s.checkDomain(ctx, q.Name, journal.info != nil) })
		}
	}
	all.Wait()
	return errors.Join(errs...)
}

// CheckDomain returns an error that wraps [ErrSharedPrefix] if more journals answer on a queue's subject than this domain has.
func (s *Streams) CheckDomain(ctx context.Context, queue string) error {
	return s.checkDomain(ctx, queue, false)
}

// checkDomain is CheckDomain with one request less if the caller has just seen the journal in this domain.
func (s *Streams) checkDomain(ctx context.Context, queue string, hasJournal bool) error {
	if s.Fixed && s.Follows {
		return nil // it has no right to that subject
	}
	for range 2 { // an old and a new stream leader can both answer once
		if n := s.countRespondingJournals(ctx, queue); n == 0 || n == 1 && (hasJournal || !s.lacksJournal(ctx, queue)) {
			return nil
		}
	}
	return fmt.Errorf("%w for queue %s. The two domains would take each other's jobs. Give each domain its own nats.prefix, or set nats.domain so that all agents use one domain",
		ErrSharedPrefix, queue)
}

func (s *Streams) lacksJournal(ctx context.Context, queue string) bool {
	_, err := s.wire.Stream(ctx, s.names.Journal(queue))
	return errors.Is(err, jetstream.ErrStreamNotFound)
}

// countRespondingJournals sends a write that every stream refuses, and counts the journals that do, up to two.
func (s *Streams) countRespondingJournals(ctx context.Context, queue string) (n int) {
	ctx, cancel := context.WithTimeout(ctx, domainProbeTimeout)
	defer cancel()
	sub, err := s.wire.NC.SubscribeSync(s.wire.NC.NewInbox())
	if err != nil {
		return 0
	}
	defer func() { _ = sub.Unsubscribe() }()
	probe := &nats.Msg{Subject: s.names.JournalSubject(queue), Reply: sub.Subject, Header: nats.Header{jetstream.ExpectedStreamHeader: {"fairlead-checks-domains"}}}
	probe.Data = []byte("{}") // an empty record, for programs that subscribe to the journal's subject
	if s.wire.NC.PublishMsg(probe) != nil {
		return 0
	}
	for n < 2 {
		answer, err := sub.NextMsgWithContext(ctx)
		if err != nil {
			break
		}
		var ack jetstream.PubAck
		if json.Unmarshal(answer.Data, &ack) == nil && ack.Stream == s.names.Journal(queue) {
			n++
		}
	}
	return n
}
