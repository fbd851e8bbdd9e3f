package streams

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Audit finds and reverts stream settings that would make JetStream drop data that a queue has already accepted. It
// keeps limits that only reject new messages. It also records the health of each stream's replicas in
// [Streams.Replicas].
//
// It returns a message for each problem that it is unable or not allowed to repair. [Streams.Pending] repeats those
// messages until the next audit. If the server's disk has failed, Audit returns one more message, which
// [Streams.DiskFailure] repeats.
func (s *Streams) Audit(ctx context.Context, q config.Queue) []string {
	problems, found := s.audit(ctx, q.Name, s.plans(q))
	if failure := s.auditDisk(ctx, q, found); failure != "" {
		return append(slices.Clip(problems), failure)
	}
	return problems
}

// AuditBucket is like [Streams.Audit], but for the coordination bucket. It also raises the bucket's consumer limit if
// the number of agents nears the server's default limit.
func (s *Streams) AuditBucket(ctx context.Context, c config.Coordination) []string {
	p := s.bucketPlan(c)
	if !s.Fixed {
		s.raiseConsumerLimit(ctx, p.name, manyConsumers)
	}
	problems, _ := s.audit(ctx, allQueues, []plan{p})
	return problems
}

// audit checks the planned streams for missing replicas and for settings that drop data. It reverts such settings if
// this agent is allowed to change streams.
//
// It returns the problems that remain, and saves them under the given queue name. It also returns the configurations of
// the streams that it could read.
func (s *Streams) audit(ctx context.Context, queue string, plans []plan) (problems []string, found []jetstream.StreamConfig) {
	for _, p := range plans {
		stream, err := wire.Roughly(s.wire.Stream(ctx, p.name))
		if err != nil {
			continue // the code that uses the stream reports that it is unreachable
		}
		s.Replicas.Observe(queue, stream.CachedInfo())
		have := stream.CachedInfo().Config
		found = append(found, have)
		if want := p.newConfig().Replicas; have.Replicas < want {
			problems = append(problems, fmt.Sprintf("stream %s has only %d of %d replicas: run fairlead setup", p.name, have.Replicas, want))
		}
		if s.Fixed { // other agents learn this when they set the stream up
			s.noteSize(ctx, p, stream.CachedInfo(), nil)
		}
		safe, lossy := p.withoutLossySettings(have)
		if lossy == "" {
			continue
		}
		problem := fmt.Sprintf("stream %s has %s, which makes JetStream drop accepted data", p.name, lossy)
		if s.Fixed {
			problems = append(problems, problem+": "+repairAdvice(have))
		} else if _, err := s.updaterOf(stream.CachedInfo())(ctx, safe); err != nil {
			problems = append(problems, fmt.Sprintf("%s, and the stream cannot be changed: %v", problem, err))
		} else {
			s.log.Warn("took back a stream setting that drops accepted data; use the queue's ttl and limits instead", "stream", p.name, "setting", lossy)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, problem := range problems {
		if !slices.Contains(s.findings[queue], problem) {
			s.log.Warn("a stream can lose data", "problem", problem)
		}
	}
	s.findings[queue] = problems
	return problems, found
}

// repairAdvice returns instructions for an operator on how to revert a stream setting that drops data. The usual advice
// is to run fairlead setup. A wrong retention policy must be fixed by hand, because such a stream might belong to
// another application and setup therefore leaves it alone.
func repairAdvice(c jetstream.StreamConfig) string {
	switch c.Retention {
	case jetstream.InterestPolicy:
		return "run nats stream edit " + c.Name + " --retention limits"
	case jetstream.WorkQueuePolicy: // JetStream cannot change this policy
		return "remove the stream, and run fairlead setup"
	default:
		return "run fairlead setup"
	}
}

// withoutLossySettings returns the stream configuration without the settings that make JetStream drop data. It keeps
// such a setting only if the plan asks for it. The second result names the removed settings, and is "" if there were
// none.
func (p plan) withoutLossySettings(c jetstream.StreamConfig) (jetstream.StreamConfig, string) {
	want, _ := p.desiredConfig(c)
	var lossy []string
	if c.Retention != jetstream.LimitsPolicy {
		lossy = append(lossy, "retention: "+strings.ToLower(c.Retention.String()))
		c.Retention = jetstream.LimitsPolicy
	}
	if c.MaxAge > 0 && want.MaxAge == 0 {
		c.MaxAge = 0
		lossy = append(lossy, "max_age")
	}
	if want.Discard != jetstream.DiscardNew {
		return c, strings.Join(lossy, " and ")
	}
	if c.Discard != jetstream.DiscardNew {
		c.Discard = jetstream.DiscardNew
		lossy = append(lossy, "discard: old")
	}
	if c.MaxMsgsPerSubject > 0 && !c.DiscardNewPerSubject && (want.MaxMsgsPerSubject <= 0 || want.DiscardNewPerSubject) {
		c.DiscardNewPerSubject = want.DiscardNewPerSubject
		if !want.DiscardNewPerSubject {
			c.MaxMsgsPerSubject = -1
		}
		lossy = append(lossy, "max_msgs_per_subject")
	}
	return c, strings.Join(lossy, " and ")
}
