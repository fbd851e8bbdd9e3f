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

// A frame consists of the length of the rest of the frame, the length of the metadata, the metadata and the payload.
// Both lengths are big-endian uint32 values. The metadata is a delivery in JSON, without its data. In the first frame,
// it can be {"settle_failed":[…]} instead.

var (
	errFrameShort  = errors.New("a frame is cut off")
	errFrameLength = errors.New("a frame's metadata is longer than the frame")
	errNoToken     = errors.New("a delivery has no token")
)

// decodeFrames parses a pull response in the Frames format into out. The payloads share memory with body.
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

// decodeLines parses a pull response in the NDJSON format into out.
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

// cutFrame returns the metadata and payload of the first frame in b, and the bytes after that frame. It compares
// lengths as uint64, so that they cannot overflow.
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

// decodeDelivery parses the JSON metadata of a frame. It avoids encoding/json, which would double the client's work for
// each job.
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
		case "give_way_at":
			d.GiveWayAt = value.Time()
		case "content_type":
			d.ContentType = value.Str
		case "headers":
			value.ForEach(func(name, value gjson.Result) bool {
				d.Headers[name.Str] = value.Str
				return true
			})
		default: // a field from a newer agent is ignored
		}
		return true
	})
	return d
}
