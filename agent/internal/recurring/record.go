package recurring

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/timetable"
)

// The headers of a stored schedule repeat its [Hint], so that a new leader need not read the payloads.
const (
	headerThrough = "Fairlead-Through"
	headerNext    = "Fairlead-Next"
	headerFailing = "Fairlead-Failing"
)

// tokens returns the end of a schedule's subject. Errors wrap [names.ErrInvalidKey].
func tokens(ref timetable.Ref) (string, error) {
	key, err := names.EncodeKey(ref.Key)
	if err != nil {
		return "", err
	}
	name, err := names.EncodeKey(ref.Name)
	return key + "." + name, err
}

// parseTokens is the inverse of tokens.
func parseTokens(text string) (ref timetable.Ref, ok bool) {
	key, name, _ := strings.Cut(strings.Clone(text), ".") // a list keeps the result, but should not keep the whole message
	if ref.Key, ok = names.DecodeKey(key); ok {
		ref.Name, ok = names.DecodeKey(name)
	}
	return ref, ok
}

// encode returns the message that stores a schedule, with the headers of a condition.
func encode(subject string, s *Schedule, condition nats.Header) *nats.Msg {
	h, hint := condition, s.hint()
	h.Set(headerThrough, hint.Through.Format(time.RFC3339Nano))
	h.Set(headerNext, hint.Next.Format(time.RFC3339Nano))
	if hint.Failing {
		h.Set(headerFailing, "true")
	}
	data, _ := json.Marshal(s) // cannot fail: strings, numbers and times
	return &nats.Msg{Subject: subject, Header: h, Data: data}
}

// decode reads a stored schedule. One that is damaged never ticks and says why, so that it can be listed, replaced and deleted.
func decode(ref timetable.Ref, m *wire.Stored) *Schedule {
	s := &Schedule{}
	if err := json.Unmarshal(m.Data, s); err != nil {
		s = &Schedule{Progress: timetable.Progress{Error: "the stored schedule cannot be read (" + err.Error() + "): set the schedule again"}}
	}
	s.Ref, s.revision = ref, m.Seq
	return s
}

// decodeHint reads the headers of a stored schedule. If they are damaged, the schedule is due at once, so that its body decides.
func decodeHint(ref timetable.Ref, m *wire.Stored) Hint {
	h := Hint{Ref: ref, Failing: m.Header.Get(headerFailing) != ""}
	h.Through, _ = time.Parse(time.RFC3339Nano, m.Header.Get(headerThrough))
	var err error
	if h.Next, err = time.Parse(time.RFC3339Nano, m.Header.Get(headerNext)); err != nil {
		h.Next = m.Time
	}
	return h
}
