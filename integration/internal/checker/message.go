package checker

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
)

// A message describes a job to publish. Fields with zero values are omitted from the request.
type message struct {
	name    string // unique in its queue; the payload begins with it
	padding int    // bytes that follow the name
	key, id string
	kind    string
	lock    string
	limit   int // the lock's limit; 0 means 1
	dedup   api.Dedup
	once    string // the token of the publish
	level   int
	plan    string
	replace bool
	maxWait time.Duration // the maximum debounce wait; only used with replace
	delay   time.Duration
	ttl     time.Duration
	// failFor, if positive, makes the app nack the first attempt with this backoff. Only day-long plans use it.
	failFor time.Duration
	event   bool // sent as an event, with kind as the topic
	tick    bool // published by a schedule
	drill   bool // published by a drill, and not by the random script
	// unblocked is true if the message's drill ensures that no limit holds the job back while a worker is idle.
	unblocked bool
}

// A messageStyle holds the parameters from which one script's random messages are generated. A field whose name ends in
// OneIn gives a probability of 1 in n, where 0 means never.
type messageStyle struct {
	queue                    definition
	keys, ids                []string
	dedups                   []api.Dedup
	replaceOneIn, delayOneIn int
	ttlOneIn, noIDOneIn      int
	lockOneIn                int
	idGeneration             int // the current suffix of the ids
	messageCount             int // messages generated so far
}

func drawStyle(t *rapid.T, queue definition) *messageStyle {
	plain, window, mixed := []api.Dedup{""}, []api.Dedup{api.DedupWindow}, []api.Dedup{"", api.DedupWindow}
	unfinished, none := []api.Dedup{api.DedupUnfinished}, []api.Dedup{api.DedupNone}
	return &messageStyle{
		queue:        queue,
		keys:         oneOf(t, []string{""}, []string{"a"}, []string{"a", "b"}, []string{"", "a", "b"}),
		ids:          oneOf(t, []string{"x"}, []string{"x", "y"}, []string{"u", "v", "w", "x", "y", "z"}),
		dedups:       oneOf(t, plain, plain, window, mixed, unfinished, unfinished, none),
		replaceOneIn: oneOf(t, 0, 0, 1, 2, 4),
		delayOneIn:   oneOf(t, 0, 2, 2, 4),
		ttlOneIn:     oneOf(t, 0, 0, 2, 5),
		noIDOneIn:    oneOf(t, 0, 2, 2, 5),
		lockOneIn:    oneOf(t, 0, 0, 1, 2),
	}
}

// drawPlainMessage generates a message that has only a tenant and a level.
func (s *messageStyle) drawPlainMessage(t *rapid.T) message {
	s.messageCount++
	return message{name: fmt.Sprint("m", s.messageCount), key: oneOf(t, s.keys...), level: oneOf(t, 0, 1, 2) % s.queue.levels}
}

func (s *messageStyle) drawMessage(t *rapid.T) message {
	m := s.drawPlainMessage(t)
	if !oneIn(t, s.noIDOneIn) {
		// The suffix changes the ids from time to time. Otherwise all later publishes would be duplicates.
		m.id = fmt.Sprint(oneOf(t, s.ids...), s.idGeneration)
		m.replace, m.dedup = oneIn(t, s.replaceOneIn), oneOf(t, s.dedups...)
	}
	m.kind = oneOf(t, "", "mail", "sync")
	if !s.queue.ordered && oneIn(t, s.lockOneIn) {
		m.lock, m.limit = oneOf(t, "doc", "doc", "mail"), oneOf(t, 0, 0, 2)
	}
	if oneIn(t, s.delayOneIn) {
		m.delay = oneOf(t, 50*time.Millisecond, 200*time.Millisecond, 200*time.Millisecond, 700*time.Millisecond, longDuration)
		if m.replace && oneIn(t, 6) {
			m.maxWait = 500 * time.Millisecond
		}
	}
	if oneIn(t, s.ttlOneIn) {
		m.ttl = m.delay + millis(t, 100, 400, 1000)
	}
	if s.queue.plans && oneIn(t, 3) {
		m.plan = oneOf(t, "free", "premium")
	}
	if s.queue.maxBytes > 0 {
		m.padding = s.queue.maxBytes * oneOf(t, 0, 0, 0, 0, 0, 1, 1, 1, 5) / 4
	}
	return m
}

func (m message) payload() string { return m.name + strings.Repeat(".", m.padding) }

// batchLine returns the message as a line of a batch request.
func (m message) batchLine() api.BatchMessage {
	line := api.BatchMessage{Data: json.RawMessage(strconv.Quote(m.payload())), Priority: json.RawMessage(strconv.Itoa(m.level)),
		Key: m.key, ID: m.id, Kind: m.kind, Dedup: m.dedup, Plan: m.plan, Delay: formatOptional(m.delay), TTL: formatOptional(m.ttl),
		Lock: m.lock, LockLimit: m.limit}
	if m.once != "" {
		line.Headers = map[string]string{api.OnceHeader: m.once}
	}
	if m.maxWait > 0 {
		line.Replace = json.RawMessage(strconv.Quote(m.maxWait.String()))
	} else if m.replace {
		line.Replace = json.RawMessage("true")
	}
	return line
}

// headers returns the HTTP headers for publishing the message on its own. The caller must omit the headers with empty
// values.
func (m message) headers() map[string]string {
	line, limit := m.batchLine(), ""
	if m.limit > 0 {
		limit = strconv.Itoa(m.limit)
	}
	return map[string]string{api.HeaderKey: m.key, api.HeaderID: m.id, api.HeaderPlan: m.plan, api.HeaderPriority: string(line.Priority),
		api.HeaderKind: m.kind, api.HeaderDedup: string(m.dedup), api.HeaderLock: m.lock, api.HeaderLockLimit: limit,
		api.HeaderPrefix + api.OnceHeader: m.once, api.HeaderDelay: line.Delay, api.HeaderTTL: line.TTL, api.HeaderReplace: strings.Trim(string(line.Replace), `"`)}
}

func formatOptional(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}
