package harness

import (
	"encoding/json"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

// A Subscriber is a subscription to a topic. It reads from its connection only when Next is called.
type Subscriber struct {
	T     *testing.T
	Lines *json.Decoder
}

// Next returns the next line that is not a ping.
func (s *Subscriber) Next() api.TopicLine {
	s.T.Helper()
	for {
		var line api.TopicLine
		if err := s.Lines.Decode(&line); err != nil {
			s.T.Fatalf("the subscription: %v", err)
		}
		if line.Event != api.TopicPing {
			return line
		}
	}
}
