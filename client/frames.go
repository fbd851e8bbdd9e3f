package client

import (
	"bytes"
	"encoding/binary"
	v1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"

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

// frameOptions keeps one job's odd text from failing a whole pull. For example, two header names with invalid UTF-8 can
// arrive as the same name. Fields from a newer agent are ignored.
var frameOptions = json.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

// pullRecord is one frame or line of a pull response. It holds either a delivery, or the settlements that have failed.
type pullRecord struct {
	api.Delivery
	Failed []api.SettleResult `json:"settle_failed"`
}

func (r *pullRecord) addTo(out *PullResult) error {
	switch {
	case r.Token != "":
		out.Deliveries = append(out.Deliveries, r.Delivery)
	case r.Failed != nil:
		out.SettleFailed = r.Failed
	default:
		return errNoToken
	}
	return nil
}

// decodeFrames parses a pull response in the Frames format into out. The payloads share memory with body.
func decodeFrames(body []byte, out *PullResult) error {
	var r pullRecord // it escapes, so all frames share one
	for len(body) > 0 {
		meta, payload, rest, err := cutFrame(body)
		if err != nil {
			return err
		}
		body = rest
		r = pullRecord{}
		if err := json.Unmarshal(meta, &r, frameOptions); err != nil {
			return fmt.Errorf("a frame's metadata: %w", err)
		}
		if r.Headers == nil {
			r.Headers = map[string]string{}
		}
		r.DataBase64 = payload
		if err := r.addTo(out); err != nil {
			return err
		}
	}
	return nil
}

// decodeLines parses a pull response in the NDJSON format into out.
func decodeLines(body []byte, out *PullResult) error {
	for text := range bytes.Lines(body) {
		if len(bytes.TrimSpace(text)) == 0 {
			continue
		}
		var r pullRecord
		if err := v1.Unmarshal(text, &r); err != nil {
			return err
		}
		if err := r.addTo(out); err != nil {
			return err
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
