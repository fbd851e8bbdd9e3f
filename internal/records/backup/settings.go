package backup

import (
	"encoding/json"
	"errors"
	"maps"
	"strings"

	"github.com/nats-io/nats.go/jetstream"
)

// settings is a stream's configuration. It keeps the fields that this version does not know, so that they are restored too.
type settings struct {
	jetstream.StreamConfig // as it was read or adopted; set does not update it
	fields                 map[string]json.RawMessage
}

// UnmarshalJSON decodes a stream's configuration into the typed struct, and also keeps all of its raw fields.
func (s *settings) UnmarshalJSON(data []byte) error {
	return errors.Join(json.Unmarshal(data, &s.StreamConfig), json.Unmarshal(data, &s.fields))
}

// MarshalJSON encodes the raw fields, so the result includes those that this version does not know.
func (s settings) MarshalJSON() ([]byte, error) { return json.Marshal(s.fields) }

func (s settings) set(field string, value any) {
	s.fields[field], _ = json.Marshal(value) // cannot fail: numbers and strings
}

// setMetadata adds an entry to the stream's metadata, and removes the "_nats." entries, which the server sets itself.
func (s settings) setMetadata(key, value string) {
	metadata := map[string]string{}
	maps.Copy(metadata, s.Metadata)
	maps.DeleteFunc(metadata, func(key, _ string) bool { return strings.HasPrefix(key, "_nats.") })
	metadata[key] = value
	s.set("metadata", metadata)
}

// adopt replaces the stream's configuration with c, which comes from [streams.Streams.PlanRestore]. It also updates the
// raw JSON copy of each field that PlanRestore can change.
func (s *settings) adopt(c jetstream.StreamConfig) {
	s.StreamConfig = c
	for field, value := range map[string]any{ // order does not matter: the fields are independent
		"num_replicas": c.Replicas, "storage": c.Storage, "compression": c.Compression, "max_bytes": c.MaxBytes, "max_age": c.MaxAge,
		"duplicate_window": c.Duplicates,
	} {
		s.set(field, value)
	}
}

// minSize returns the lowest max_bytes with which the stream can hold all messages that c describes.
func (s settings) minSize(c *contents) int64 {
	bytes := int64(c.Bytes)
	if s.AllowMsgSchedules { // a job that falls due is stored twice for a moment
		bytes += bytes/16 + c.Largest
	}
	return bytes
}

// raiseLimits raises the stream's size limits where necessary, so that all copied messages fit; c describes those
// messages. Copying takes time, so the copy can hold more than the stream ever did at one moment. With the original
// limits, a restore would silently drop the oldest messages. The next setup of the stream lowers the limits again
// without dropping any.
func (s settings) raiseLimits(c *contents) {
	if bytes := s.minSize(c); s.MaxBytes > 0 && bytes > s.MaxBytes {
		s.set("max_bytes", bytes)
	}
	if s.MaxMsgs > 0 && int64(c.Messages) > s.MaxMsgs {
		s.set("max_msgs", c.Messages)
	}
	if s.DiscardNewPerSubject && c.maxPerSubject > s.MaxMsgsPerSubject {
		s.set("max_msgs_per_subject", c.maxPerSubject)
	}
}
