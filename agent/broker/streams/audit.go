package streams

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
)

// Audit looks for settings that make JetStream drop what a queue's streams have accepted, and takes them back. Limits
// that refuse new messages stay. It returns a sentence for each stream that it may not or cannot repair, which
// [Streams.Pending] repeats until the next audit, and one for a failed disk, which [Streams.DiskFailure] repeats. It also
// tells [Streams.Replicas] what it sees.
func (s *Streams) Audit(ctx context.Context, q config.Queue) []string {
	problems, found := s.audit(ctx, q.Name, s.plans(q))
	if failure := s.auditDisk(ctx, q, found); failure != "" {
		return append(slices.Clip(problems), failure)
	}
	return problems
}

// AuditBucket is Audit for the coordination bucket. It also makes room for a fleet that nears the default limit of consumers.
func (s *Streams) AuditBucket(ctx context.Context, c config.Coordination) []string {
	p := s.bucketPlan(c)
	if !s.Fixed {
		s.raiseConsumerLimit(ctx, p.name, manyConsumers)
	}
	problems, _ := s.audit(ctx, allQueues, []plan{p})
	return problems
}

// audit also returns the configurations of the streams that it has found.
func (s *Streams) audit(ctx context.Context, queue string, plans []plan) (problems []string, found []jetstream.StreamConfig) {
	for _, p := range plans {
		stream, err := s.wire.Stream(ctx, p.name)
		if err != nil {
			continue // the users of a stream report that it cannot be reached
		}
		s.Replicas.Observe(queue, stream.CachedInfo())
		have := stream.CachedInfo().Config
		found = append(found, have)
		if want := p.newConfig().Replicas; have.Replicas < want {
			problems = append(problems, fmt.Sprintf("stream %s has only %d of %d replicas: run fairlead setup", p.name, have.Replicas, want))
		}
		safe, lossy := p.withoutLossySettings(have)
		if lossy == "" {
			continue
		}
		problem := fmt.Sprintf("stream %s has %s, which makes JetStream drop accepted data", p.name, lossy)
		if s.Fixed {
			problems = append(problems, problem+": "+repairAdvice(have))
		} else if _, err := withConsumerLimitFallback(s.wire.UpdateStream)(ctx, safe); err != nil {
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

// repairAdvice says how an operator takes back a setting that drops data. Setup leaves a stream with another retention alone, because it may
// be somebody else's.
func repairAdvice(c jetstream.StreamConfig) string {
	switch c.Retention {
	case jetstream.InterestPolicy:
		return "run nats stream edit " + c.Name + " --retention limits"
	case jetstream.WorkQueuePolicy: // JetStream cannot change that one
		return "remove the stream, and run fairlead setup"
	default:
		return "run fairlead setup"
	}
}

// withoutLossySettings returns a configuration without the settings that drop data against the plan, and names them.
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
