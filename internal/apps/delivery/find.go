package delivery

import (
	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
)

// Find returns the job that was delivered with the given token, without changing the delivery. The status is one of
// these:
//
//   - [api.StatusOK], if this registry tracks the delivery and the app may go on with the job.
//   - "", if only the queue's leader knows. The message then identifies the job and its delivery, and may have nothing else.
//   - Otherwise, the status that an extend would get. The message is nil.
func (b *Book) Find(token string) (*broker.Message, api.Status) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.now()
	if e := b.byToken[token]; e != nil {
		if status := e.status(now); status != api.StatusOK {
			return nil, status
		}
		return e.m, api.StatusOK
	}
	if a := b.adoptions[token]; a != nil {
		return new(a.known), ""
	}
	if id, ok := b.tokens.parse(token); ok {
		_, unconfirmed := b.unconfirmed[id]
		if f := b.outcomes.lookup(id, now); f != outcomeUnknown && !unconfirmed {
			return nil, f.status()
		}
	}
	if m, ok := referredBy(token); ok {
		return m, ""
	}
	return nil, api.StatusUnknown
}

// CountPublish counts a publish that the handler of the delivery with the given token has sent. It sets
// p.FromHandler and p.FanOut. That requires that this agent holds the delivery, and that the app may go on.
func (b *Book) CountPublish(token string, p *broker.Publication) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.byToken[token]
	if e == nil || e.status(b.now()) != api.StatusOK {
		return
	}
	isRetry := p.Headers[api.RetryHeader] != ""
	if isRetry {
		e.publishedRetry, e.retryAt = true, p.At
	}
	// A job must be able to retry after its import was refused.
	p.FromHandler = isRetry || e.followUps.Add(len(p.Data))
	p.FanOut = e.followUps.Total()
}

// PredictPublish is like [Book.CountPublish] for the last of several publishes that have yet to be sent. It counts nothing.
func (b *Book) PredictPublish(token string, p *broker.Publication, payloads api.Amount) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.byToken[token]; e != nil && e.status(b.now()) == api.StatusOK {
		followUps := e.followUps
		p.FromHandler = p.Headers[api.RetryHeader] != "" || followUps.AddAll(payloads)
		p.FanOut = followUps.Total()
	}
}

// Tracks reports whether the delivery m is running at this agent. If so, the Observer will be told of its end.
func (b *Book) Tracks(m *broker.Message) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.byMessage[jobKey{m.Queue, m.Seq}]
	return e != nil && e.m == m && e.state == live
}

// status says whether the app may go on with the delivery, and why not.
func (e *entry) status(now instant) api.Status {
	switch {
	case e.state != live:
		return api.StatusAlreadySettled
	case !e.holdsConsumerLease():
		return api.StatusLeaseLost
	case e.revoked == api.RevokedCancelled:
		return api.StatusCancelled
	case e.revoked == api.RevokedTimeout, e.timeoutAt != 0 && e.timeoutAt <= now, e.orphaned():
		return api.StatusExpired
	}
	return api.StatusOK
}

// referredBy returns a message that identifies the job and the delivery of a token from any agent. It returns false if
// the token is malformed.
func referredBy(token string) (*broker.Message, bool) {
	boot, reference, ok := splitToken(token)
	m, known := broker.Referred(boot, reference)
	return m, ok && known
}
