package api

// Bounds of broadcasts.
const (
	MaxTopic     = 256     // bytes of a topic's name
	MaxBroadcast = 1 << 20 // bytes of a payload, unless the NATS server allows less
)

// The events of a subscription.
const (
	TopicPing    = "ping"
	TopicDropped = "dropped" // the subscriber read too slowly, and has missed Count broadcasts at this place
)

// TopicLine is one line of GET /v1/topics/{topic}: the confirmation, an event, or a broadcast.
type TopicLine struct {
	Subscribed string `json:"subscribed,omitempty"` // the first line only: the topic
	Event      string `json:"event,omitempty"`
	Count      int    `json:"count,omitempty"`

	ContentType string `json:"content_type,omitempty"`
	// Data is the payload when it is valid UTF-8; otherwise DataBase64 holds it.
	Data       *string `json:"data,omitempty"`
	DataBase64 []byte  `json:"data_base64,omitempty"`
}
