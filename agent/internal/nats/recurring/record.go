package recurring

import (
	"bytes"
	"encoding/json"
	"maps"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/timetable"
)

// The headers of a stored schedule repeat its [Hint], so that a new leader need not read the payloads.
const (
	headerThrough = "Fairlead-Through"
	headerNext    = "Fairlead-Next"
	headerFailing = "Fairlead-Failing"
)

// headerExpected is the condition of [wire.ExpectLast]. Some servers store it with the message.
const headerExpected = "Nats-Expected-Last-Subject-Sequence"

// subjectSuffix returns the end of a schedule's subject. Errors wrap [names.ErrInvalidKey].
func subjectSuffix(ref timetable.Ref) (string, error) {
	key, err := names.EncodeKey(ref.Key)
	if err != nil {
		return "", err
	}
	name, err := names.EncodeKey(ref.Name)
	return key + "." + name, err
}

// parseSubjectSuffix is the inverse of tokens.
func parseSubjectSuffix(text string) (ref timetable.Ref, ok bool) {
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

// growthTo returns how many more bytes a message takes than the one that the schedule was read from.
func (s *Schedule) growthTo(m *nats.Msg) int {
	kept := maps.Clone(m.Header)
	if !s.keepsConditions {
		delete(kept, headerExpected)
	}
	return wire.Size(&nats.Msg{Header: kept, Data: m.Data}) - s.storedSize
}

// encodeInPlace returns a message of the size of the one that the schedule was read from, for a stream without room. It leaves out the
// hints, which frees more bytes than a tick can add, and as much of the error as it must. It pads the rest, so that the next tick fits too.
func encodeInPlace(subject string, s Schedule) *nats.Msg {
	m := &nats.Msg{Subject: subject, Header: wire.ExpectLast(s.revision)}
	for {
		m.Data, _ = json.Marshal(s) // cannot fail: strings, numbers and times
		excess, why := s.growthTo(m), s.Progress.Error
		if excess <= 0 || why == "" {
			m.Data = append(m.Data, bytes.Repeat([]byte(" "), max(-excess, 0))...)
			return m
		}
		s.Progress.Error = strings.ToValidUTF8(why[:max(len(why)-excess, 0)], "")
	}
}

// decode reads a stored schedule. One that is damaged never ticks and says why, so that it can be listed, replaced and deleted.
func decode(ref timetable.Ref, m *wire.Stored) *Schedule {
	s := &Schedule{}
	if err := json.Unmarshal(m.Data, s); err != nil {
		s = &Schedule{Progress: timetable.Progress{Error: "the stored schedule cannot be read (" + err.Error() + "): set the schedule again"}}
	}
	s.Ref, s.revision, s.storedAt = ref, m.Seq, m.Time
	s.storedSize, s.keepsConditions = wire.Size(&nats.Msg{Header: m.Header, Data: m.Data}), m.Header.Get(headerExpected) != ""
	return s
}

// decodeHint reads the headers of a stored schedule. If they are missing or damaged, the schedule is due at once, so that its body decides.
// The same holds if they name no next tick, which an older agent writes for a cron expression that it cannot read.
func decodeHint(ref timetable.Ref, m *wire.Stored) Hint {
	h := Hint{Ref: ref, Failing: m.Header.Get(headerFailing) != ""}
	h.Through, _ = time.Parse(time.RFC3339Nano, m.Header.Get(headerThrough))
	var err error
	if h.Next, err = time.Parse(time.RFC3339Nano, m.Header.Get(headerNext)); err != nil || h.Next.IsZero() {
		h.Next = m.Time
	}
	return h
}
