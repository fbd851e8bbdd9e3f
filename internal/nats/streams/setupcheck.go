package streams

import (
	"context"
	"errors"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// SetupOnly reports whether this NATS user is meant only for setup. Such a user is allowed to create the coordination
// bucket, but has none of the rights to use it. The result is false for an agent's user that lacks only some of those
// rights. SetupOnly changes nothing.
func (s *Streams) SetupOnly(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, wire.AnswerWait)
	defer cancel()
	bucket := rights.OfBucket(s.names, false)
	for _, r := range bucket.List {
		if !errors.As(s.probeRight(ctx, r), new(*wire.NotPermittedError)) {
			return false
		}
	}
	return s.probeRight(ctx, rights.Call("STREAM.CREATE", bucket.Stream, "")) == nil
}

// CheckSetup is like [Streams.Check], but for an identity that only sets up the queues. A missing right that setup can
// work without is returned as a warning instead of a problem. CheckSetup changes nothing.
func (s *Streams) CheckSetup(ctx context.Context, queues []config.Queue) (problems, warnings []string) {
	if problem := s.checkJetStream(ctx); problem != "" {
		return []string{problem}, nil
	}
	for _, group := range rights.SetupGroups(s.names, queues) {
		var needed, safeguards []rights.Right
		for _, r := range group.List {
			if r.Safeguard {
				safeguards = append(safeguards, r)
			} else {
				needed = append(needed, r)
			}
		}
		problems = append(problems, s.checkRights(ctx, group.Owner, needed)...)
		warnings = append(warnings, s.checkRights(ctx, group.Owner, safeguards)...)
	}
	if len(problems) > 0 {
		return problems, warnings
	}
	return s.checkFit(ctx, queues), warnings
}
