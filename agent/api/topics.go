package api

// Size limits for broadcasts.
const (
	MaxTopic     = 256     // bytes of a topic's name
	MaxBroadcast = 1 << 20 // bytes of a payload, unless the NATS server allows less
)

// The values of [TopicLine.Event].
const (
	TopicPing    = "ping"
	TopicDropped = "dropped" // the subscriber read too slowly, and missed Count broadcasts at this point
)

// TopicLine is one line of the response to GET /v1/topics/{topic}. It holds the confirmation of the subscription, a
// ping or dropped event, or a broadcast.
type TopicLine struct {
	Subscribed string `json:"subscribed,omitempty"` // the first line only: the topic
	Event      string `json:"event,omitempty"`
	Count      int    `json:"count,omitempty"`

	ContentType string `json:"content_type,omitempty"`
	// Data is the payload when it is valid UTF-8; otherwise DataBase64 holds it.
	Data       *string `json:"data,omitempty"`
	DataBase64 []byte  `json:"data_base64,omitempty"`
}
