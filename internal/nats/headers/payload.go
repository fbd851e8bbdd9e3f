package headers

import (
	"maps"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/payload"
	"github.com/fairlead/fairlead/internal/base/selection"
)

// compressionOverhead is about how many bytes the two headers of a compressed payload take in the stream.
const compressionOverhead = len(encodingHeader+": "+payload.Encoding+"\r\n"+sizeHeader+": \r\n") + 6

// Compress compresses a payload if that makes the stored message smaller, and then adds the encoding and the original
// size to h. Otherwise it returns data unchanged.
func Compress(data []byte, h nats.Header) []byte {
	packed, ok := payload.Compress(data, compressionOverhead)
	if !ok {
		return data
	}
	h[encodingHeader] = []string{payload.Encoding}
	h[sizeHeader] = []string{strconv.Itoa(len(data))}
	return packed
}

// Expand decompresses a stored payload, or returns the data unchanged if it is not compressed. The limit is the maximum
// size of the result in bytes, where 0 means [payload.Most].
//
// The size argument is the payload's original size, from the job's header. A size above the limit raises the limit to
// that size, so that lowering a queue's limit does not break jobs that were published earlier. The result never exceeds
// payload.Most.
//
// Errors wrap [payload.ErrDamaged] or [payload.ErrTooLarge], and mean that the job can never be delivered.
func Expand(data []byte, compressed bool, size, limit int64) ([]byte, error) {
	if !compressed {
		return data, nil
	}
	if limit > 0 && size > limit {
		limit = size
	}
	return payload.Expand(data, limit)
}

// Show returns a job's decompressed payload and its application headers, for display. If the payload cannot be
// decompressed, it returns the stored bytes and adds a content-encoding header. limit is passed to [Expand].
func Show(data []byte, f Fields, limit int64) api.Content {
	c := api.Content{ContentType: f.ContentType, Headers: f.Headers}
	plain, err := Expand(data, f.Compressed, f.Size, limit)
	if err != nil {
		plain, c.Headers = data, maps.Clone(f.Headers)
		c.Headers["content-encoding"] = payload.Encoding
	}
	c.Data, c.DataBase64 = api.Text(plain)
	return c
}

// Search looks for a text in the payload of a stored message, which it decompresses if necessary.
func Search(text selection.Text, h nats.Header, data []byte) selection.Outcome {
	if !payload.IsCompressed(data) && ReadOwn(h).Compressed { // it is damaged
		return selection.Unsearched
	}
	return text.In(data)
}
