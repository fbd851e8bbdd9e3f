package recurring

import (
	"bytes"
	"encoding/json"
	"maps"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/timetable"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// These headers of a stored schedule repeat its [Hint], so that a new leader can build its timetable without reading
// the payloads.
const (
	headerThrough = "Fairlead-Through"
	headerNext    = "Fairlead-Next"
	headerFailing = "Fairlead-Failing"
)

// headerExpected is the compare-and-set header that [wire.ExpectLast] sets. Some servers store it with the message.
const headerExpected = "Nats-Expected-Last-Subject-Sequence"

// subjectSuffix returns the last two tokens of a schedule's subject: its encoded tenant and name. Errors wrap
// [names.ErrInvalidKey].
func subjectSuffix(ref timetable.Ref) (string, error) {
	key, err := names.EncodeKey(ref.Key)
	if err != nil {
		return "", err
	}
	name, err := names.EncodeKey(ref.Name)
	return key + "." + name, err
}

// parseSubjectSuffix decodes the tenant and the name from the last two tokens of a schedule's subject.
func parseSubjectSuffix(text string) (ref timetable.Ref, ok bool) {
	key, name, _ := strings.Cut(strings.Clone(text), ".") // cloned, so that ref does not retain the whole message
	if ref.Key, ok = names.DecodeKey(key); ok {
		ref.Name, ok = names.DecodeKey(name)
	}
	return ref, ok
}

// encode returns the message that stores a schedule. The last argument holds the compare-and-set headers of the write,
// and encode adds the schedule's own headers to that same map.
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

// growthTo returns how many bytes the stream would grow if m replaced the schedule's stored message. The result is
// negative if m is smaller.
func (s *Schedule) growthTo(m *nats.Msg) int {
	kept := maps.Clone(m.Header)
	if !s.keepsConditions {
		delete(kept, headerExpected)
	}
	return wire.Size(&nats.Msg{Header: kept, Data: m.Data}) - s.storedSize
}

// encodeInPlace encodes a schedule so that it fits into a full stream: the message has the same size as the one that it
// replaces.
//
// To save space, it omits the headers that repeat the schedule's next time. They take more bytes than an update of the
// progress can add. If necessary, it also truncates the error text. It then pads the message to the old size, so that
// the next update fits too.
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

// decode parses a stored schedule. If the message is damaged, decode returns a schedule that is never due, with an
// error text that explains why. The schedule can then still be listed, replaced and deleted.
func decode(ref timetable.Ref, m *wire.Stored) *Schedule {
	s := &Schedule{}
	if err := json.Unmarshal(m.Data, s); err != nil {
		s = &Schedule{Progress: timetable.Progress{Error: "the stored schedule cannot be read (" + err.Error() + "): set the schedule again"}}
	}
	s.Ref, s.revision, s.storedAt = ref, m.Seq, m.Time
	s.storedSize, s.keepsConditions = wire.Size(&nats.Msg{Header: m.Header, Data: m.Data}), m.Header.Get(headerExpected) != ""
	return s
}

// decodeHint reads from a stored schedule's headers when the schedule is next due, without parsing the body.
//
// If the headers are missing or damaged, it reports the schedule as due immediately, so that the runner reads the body.
// It does the same if the headers say that the schedule is never due, because early versions have stored that for a cron
// expression that they could not parse.
func decodeHint(ref timetable.Ref, m *wire.Stored) Hint {
	h := Hint{Ref: ref, Failing: m.Header.Get(headerFailing) != ""}
	h.Through, _ = time.Parse(time.RFC3339Nano, m.Header.Get(headerThrough))
	var err error
	if h.Next, err = time.Parse(time.RFC3339Nano, m.Header.Get(headerNext)); err != nil || h.Next.IsZero() {
		h.Next = m.Time
	}
	return h
}
