package headers

import (
	"maps"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/payload"
)

// compressionOverhead is about how many bytes the two headers of a compressed payload take in the stream.
const compressionOverhead = len(encodingHeader+": "+payload.Encoding+"\r\n"+sizeHeader+": \r\n") + 6

// Compress returns a payload as it goes into the stream: compressed, if the message gets smaller by it, and then h says so.
func Compress(data []byte, h nats.Header) []byte {
	packed, ok := payload.Compress(data, compressionOverhead)
	if !ok {
		return data
	}
	h[encodingHeader] = []string{payload.Encoding}
	h[sizeHeader] = []string{strconv.Itoa(len(data))}
	return packed
}

// Expand returns a payload as it was published. When it is compressed, that takes no more than most bytes (0 is [payload.Most]), or than
// the message itself says, so that a limit that was lowered meanwhile does no harm to what was published before; never more than
// payload.Most. Errors wrap [payload.ErrDamaged] or [payload.ErrTooLarge]: the message cannot be delivered, ever.
func Expand(data []byte, compressed bool, size, limit int64) ([]byte, error) {
	if !compressed {
		return data, nil
	}
	if limit > 0 && size > limit {
		limit = size
	}
	return payload.Expand(data, limit)
}

// Show returns a payload and its application headers for people: as published, or, when it is compressed and damaged, as stored, beside a
// header content-encoding.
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
