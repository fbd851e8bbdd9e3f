package streams

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
)

// ErrSharedPrefix reports that another JetStream domain has a queue with the same prefix and name. Subjects cross leaf
// nodes, so each domain would store the other's jobs, and each leader would answer the other's agents.
var ErrSharedPrefix = errors.New("another JetStream domain uses the same nats.prefix")

// domainProbeTimeout is how long to wait for a journal in another JetStream domain to answer a probe.
const domainProbeTimeout = 300 * time.Millisecond

// CheckDomains returns an error that wraps [ErrSharedPrefix] if one of the queues also exists in another JetStream
// domain. Call it at startup. Searching other domains means waiting for replies, so it skips the search if the server
// has no domain and already has the queues.
func (s *Streams) CheckDomains(ctx context.Context, queues []config.Queue) error {
	v := s.startSurvey(ctx, queues, nil)
	defer v.Close()
	return v.CheckDomains(ctx, queues)
}

// CheckDomains is like [Streams.CheckDomains], but uses the stream infos that the survey has fetched. The survey must
// cover the given queues.
func (v *Survey) CheckDomains(ctx context.Context, queues []config.Queue) error {
	s := v.s
	inDomain := s.wire.NC.Domain() != "" || s.wire.NC.Current().ConnectedDomain() != ""
	errs := make([]error, len(queues))
	var all sync.WaitGroup
	for i, q := range queues {
		// The probes need no concurrency limit. They do not use the JetStream API, and they mostly wait for a reply.
		if journal := v.awaitResult(s.names.Journal(q.Name)); inDomain || journal.missing {
			all.Go(func() { errs[i] = s.checkDomain(ctx, q.Name, journal.info != nil) })
		}
	}
	all.Wait()
	return errors.Join(errs...)
}

// CheckDomain returns an error that wraps [ErrSharedPrefix] if the queue also exists in another JetStream domain. It
// detects that by a reply from that domain's journal stream to a message on the queue's journal subject.
func (s *Streams) CheckDomain(ctx context.Context, queue string) error {
	return s.checkDomain(ctx, queue, false)
}

// checkDomain returns an error if the queue also exists in another JetStream domain; see [Streams.CheckDomain]. Set
// hasJournal if the caller has just seen the queue's journal in this domain, which saves one request.
func (s *Streams) checkDomain(ctx context.Context, queue string, hasJournal bool) error {
	if s.Fixed && s.Follows {
		return nil // this agent may not publish to the journal's subject
	}
	for range 2 { // try twice: during an election, the old and the new stream leader can both answer
		n := s.countRespondingJournals(ctx, queue)
		if n > 1 && !s.hasDifferentStreams(ctx, queue) {
			n = 1 // one journal has answered twice
		}
		if n == 0 || n == 1 && (hasJournal || !s.lacksJournal(ctx, queue)) {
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

// countRespondingJournals returns how many streams listen on the queue's journal subject, counting up to two. It
// publishes a test message on that subject, and counts the replies. The message names a stream that does not exist as
// its destination, so every journal rejects it and stores nothing.
func (s *Streams) countRespondingJournals(ctx context.Context, queue string) (n int) {
	for answer := range s.probeAnswers(ctx, s.names.JournalSubject(queue), nats.Header{jetstream.ExpectedStreamHeader: {"fairlead-checks-domains"}}) {
		var ack jetstream.PubAck
		if json.Unmarshal(answer, &ack) == nil && ack.Stream == s.names.Journal(queue) {
			n++
		}
		if n == 2 {
			break
		}
	}
	return n
}

// probeAnswers publishes a message with the given header, and yields the answers that arrive within domainProbeTimeout.
func (s *Streams) probeAnswers(ctx context.Context, subject string, header nats.Header) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		ctx, cancel := context.WithTimeout(ctx, domainProbeTimeout)
		defer cancel()
		sub, err := s.wire.NC.SubscribeSync(s.wire.NC.NewInbox())
		if err != nil {
			return
		}
		defer func() { _ = sub.Unsubscribe() }()
		probe := &nats.Msg{Subject: subject, Reply: sub.Subject, Header: header}
		probe.Data = []byte("{}") // an empty record, for programs that subscribe to the journal's subject
		if s.wire.NC.PublishMsg(probe) != nil {
			return
		}
		for {
			answer, err := sub.NextMsgWithContext(ctx)
			if err != nil || !yield(answer.Data) {
				return
			}
		}
	}
}
