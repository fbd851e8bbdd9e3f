package client

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/tidwall/gjson"

	"github.com/fairlead/fairlead/agent/api"
)

// A frame is: u32 length of the rest, u32 length of the metadata, metadata, payload; big-endian. The metadata is a delivery as JSON
// without its data, or, in the first frame, {"settle_failed":[…]}.

var (
	errFrameShort  = errors.New("a frame is cut off")
	errFrameLength = errors.New("a frame's metadata is longer than the frame")
	errNoToken     = errors.New("a delivery has no token")
)

// decodeFrames reads the frames of body into out. Payloads point into body.
func decodeFrames(body []byte, out *PullResult) error {
	for len(body) > 0 {
		meta, payload, rest, err := cutFrame(body)
		if err != nil {
			return err
		}
		body = rest
		d := decodeDelivery(meta)
		if d.Token == "" {
			failed := gjson.GetBytes(meta, "settle_failed")
			if !failed.Exists() {
				return errNoToken
			}
			if err := json.Unmarshal([]byte(failed.Raw), &out.SettleFailed); err != nil {
				return fmt.Errorf("settle_failed: %w", err)
			}
			continue
		}
		d.DataBase64 = payload
		out.Deliveries = append(out.Deliveries, d)
	}
	return nil
}

// decodeLines reads an NDJSON answer into out.
func decodeLines(body []byte, out *PullResult) error {
	for text := range bytes.Lines(body) {
		if len(bytes.TrimSpace(text)) == 0 {
			continue
		}
		var line struct {
			api.Delivery
			Failed []api.SettleResult `json:"settle_failed"`
		}
		if err := json.Unmarshal(text, &line); err != nil {
			return err
		}
		switch {
		case line.Token != "":
			out.Deliveries = append(out.Deliveries, line.Delivery)
		case line.Failed != nil:
			out.SettleFailed = line.Failed
		default:
			return errNoToken
		}
	}
	return nil
}

// cutFrame splits the first frame off b. Lengths are compared as uint64, so that no pair of them can wrap around.
func cutFrame(b []byte) (meta, payload, rest []byte, err error) {
	if len(b) < 8 {
		return nil, nil, nil, errFrameShort
	}
	length, metaLength := uint64(binary.BigEndian.Uint32(b)), uint64(binary.BigEndian.Uint32(b[4:]))
	switch {
	case length < 4 || metaLength > length-4:
		return nil, nil, nil, errFrameLength
	case length > uint64(len(b)-4):
		return nil, nil, nil, errFrameShort
	}
	frame := b[8 : 4+length : 4+length]
	return frame[:metaLength:metaLength], frame[metaLength:], b[4+length:], nil
}

// decodeDelivery decodes the metadata of a frame. With encoding/json that would take as long as all else that a client does for a message.
func decodeDelivery(meta []byte) api.Delivery {
	d := api.Delivery{Content: api.Content{Headers: map[string]string{}}}
	gjson.ParseBytes(meta).ForEach(func(name, value gjson.Result) bool {
		switch name.Str {
		case "token":
			d.Token = value.Str
		case "queue":
			d.Queue = value.Str
		case "priority":
			d.Priority = int(value.Num)
		case "key":
			d.Key = value.Str
		case "seq":
			d.Seq = value.Uint()
		case "attempt":
			d.Attempt = int(value.Num)
		case "id":
			d.ID = value.Str
		case "kind":
			d.Kind = value.Str
		case "lock":
			d.Lock = value.Str
		case "lock_limit":
			d.LockLimit = int(value.Num)
		case "enqueued_at":
			d.EnqueuedAt = value.Time()
		case "deadline":
			d.Deadline = value.Time()
		case "fence":
			d.Fence = value.Uint()
		case "cost":
			d.Cost = value.Int()
		case "max_attempts":
			d.MaxAttempts = int(value.Num)
		case "snoozes":
			d.Snoozes = int(value.Num)
		case "dead_retry":
			d.DeadRetry = value.Bool()
		case "timeout_at":
			d.TimeoutAt = value.Time()
		case "content_type":
			d.ContentType = value.Str
		case "headers":
			value.ForEach(func(name, value gjson.Result) bool {
				d.Headers[name.Str] = value.Str
				return true
			})
		}
		return true
	})
	return d
}
