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

// A message is what a publisher sends. Zero values are left out.
type message struct {
	name      string // unique in its queue; the payload begins with it
	padding   int    // bytes that follow the name
	key, id   string
	kind      string
	lock      string
	limit     int // of the lock; 0 means 1
	dedup     api.Dedup
	level     int
	plan      string
	replace   bool
	maxWait   time.Duration // with replace
	delay     time.Duration
	ttl       time.Duration
	failFor   time.Duration // in a day, the backoff with which the app fails its first attempt
	event     bool          // it is emitted, and kind is its topic
	tick      bool          // a schedule publishes it
	drill     bool          // it belongs to a drill, and not to the script
	unblocked bool          // its drill makes sure that no limit holds it back while a worker is idle
}

// A style says what the messages of one script are like. Its odds are those of [chance].
type messageStyle struct {
	queue                    definition
	keys, ids                []string
	dedups                   []api.Dedup
	replaceOneIn, delayOneIn int
	ttlOneIn, noIDOneIn      int
	lockOneIn                int
	idGeneration             int // of the ids
	messageCount             int // messages so far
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

func (s *messageStyle) drawMessage(t *rapid.T) message {
	s.messageCount++
	m := message{name: fmt.Sprint("m", s.messageCount), key: oneOf(t, s.keys...), level: oneOf(t, 0, 1, 2) % s.queue.levels}
	if !oneIn(t, s.noIDOneIn) {
		// Ids change now and then, or all later publishes would be duplicates.
		m.id = fmt.Sprint(oneOf(t, s.ids...), s.idGeneration)
		m.replace, m.dedup = oneIn(t, s.replaceOneIn), oneOf(t, s.dedups...)
	}
	m.kind = oneOf(t, "", "mail", "sync")
	if !s.queue.ordered && !s.queue.forRelease && oneIn(t, s.lockOneIn) {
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

// batchLine returns the message as a line of a batch.
func (m message) batchLine() api.BatchMessage {
	line := api.BatchMessage{Data: json.RawMessage(strconv.Quote(m.payload())), Priority: json.RawMessage(strconv.Itoa(m.level)),
		Key: m.key, ID: m.id, Kind: m.kind, Dedup: m.dedup, Plan: m.plan, Delay: formatOptional(m.delay), TTL: formatOptional(m.ttl),
		Lock: m.lock, LockLimit: m.limit}
	if m.maxWait > 0 {
		line.Replace = json.RawMessage(strconv.Quote(m.maxWait.String()))
	} else if m.replace {
		line.Replace = json.RawMessage("true")
	}
	return line
}

// headers returns the message's headers for a single publish. Empty values are not to be sent.
func (m message) headers() map[string]string {
	line, limit := m.batchLine(), ""
	if m.limit > 0 {
		limit = strconv.Itoa(m.limit)
	}
	return map[string]string{api.HeaderKey: m.key, api.HeaderID: m.id, api.HeaderPlan: m.plan, api.HeaderPriority: string(line.Priority),
		api.HeaderKind: m.kind, api.HeaderDedup: string(m.dedup), api.HeaderLock: m.lock, api.HeaderLockLimit: limit,
		api.HeaderDelay: line.Delay, api.HeaderTTL: line.TTL, api.HeaderReplace: strings.Trim(string(line.Replace), `"`)}
}

func formatOptional(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}
