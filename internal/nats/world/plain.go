package world

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/parse"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

// applyPlainHeaders handles the Fairlead-* headers of a job that was published directly to NATS, such as a delay or a
// TTL. An agent would have translated those headers before storing the job. applyPlainHeaders applies them to m
// instead, and logs a warning for each header that has no effect. Such a header does not keep the job from being
// delivered.
func (w *World) applyPlainHeaders(def *config.Queue, m *queue.Message, h nats.Header) {
	var ttl time.Duration
	for name, values := range h {
		if len(values) == 0 || !headers.IsOwn(name) {
			continue
		}
		err := headers.Unheeded(name, values[0])
		switch {
		case err != nil:
		case strings.EqualFold(name, headers.Lifetime):
			ttl, _ = headers.ParseLifetime(values[0])
		case headers.IsDelay(name) && def.SingleActiveConsumer:
			err = errors.New("the delay is ignored, because it would block the queue's single active consumer. To delay a job, publish on the agent's socket")
		case headers.IsDelay(name):
			var delay time.Duration
			delay, err = headers.ParseDelay(name, values[0], m.Stored)
			m.Delay = max(m.Delay, delay)
		case strings.EqualFold(name, headers.LockLimit) && m.Lock == "":
			err = errors.New("a lock limit needs a Fairlead-Lock header too")
		case strings.EqualFold(name, headers.Plan):
			m.Plan, err = resolvePlan(def, m.Plan)
		}
		if err == nil && len(values) > 1 {
			err = errors.New("the header is given more than once, and only the first value counts")
		}
		if err != nil {
			w.warnIgnoredHeader(m.Seq, name, values[0], err)
		}
	}
	if end := m.Stored.Add(ttl); ttl > 0 && (m.Expires.IsZero() || end.Before(m.Expires)) {
		m.Expires = end
	}
}

// warnIfKeyFromIgnored logs a warning if the queue takes the tenant from the payload (key_from), but m has no tenant
// because it was published directly to NATS. Only agents apply key_from.
func (w *World) warnIfKeyFromIgnored(def *config.Queue, m *queue.Message, h nats.Header) {
	// Agents give every message a Nats-Msg-Id, and log their own warning.
	if def.FairShare.KeyFrom != nil && h.Get(headers.MsgID) == "" && queue.AddressOf(def, m.Line).Key == "" {
		w.Log.Warn("fair_share.key_from of queue "+w.name+" does not apply to jobs from plain NATS publishers: put the tenant into the subject", "queue", w.name, "seq", m.Seq)
	}
}

// resolvePlan looks up a tenant plan by name, and returns the name as the queue's definition spells it. For an unknown
// plan it returns an error. It then still returns the name unchanged, because a later definition might add that plan.
func resolvePlan(def *config.Queue, name string) (string, error) {
	if _, ok := def.Plans[name]; ok {
		return name, nil
	}
	plans := slices.Collect(maps.Keys(def.Plans))
	i, err := parse.Name(name, plans)
	if err != nil {
		return name, errors.New("the queue has no such plan")
	}
	return plans[i], nil
}

// warnIgnoredHeader logs that a header has no effect. The warning is rate-limited separately for each queue and header.
// All unknown header names count as one header, so that publishers cannot flood the log by inventing names.
func (w *World) warnIgnoredHeader(seq uint64, name, value string, why error) {
	which := strings.ToLower(name)
	if errors.Is(why, headers.ErrUnknown) || strings.Count(name, "-") > 1 && !strings.EqualFold(name, headers.LockLimit) {
		which = "fairlead-*"
	}
	w.Log.Warn("a "+which+" header has no effect in queue "+w.name,
		"queue", w.name, "seq", seq, "header", fmt.Sprintf("%.64s", name), "value", fmt.Sprintf("%.64s", value), "why", why.Error())
}
