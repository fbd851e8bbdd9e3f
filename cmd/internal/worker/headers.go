package worker

import (
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/base/headertext"
)

// headerContentType has the job's content type if the body is sent as plain bytes.
const headerContentType = "Fairlead-Content-Type"

// jobHeader returns the headers of the request for job m. They are those of the agent's call "next". It fails if HTTP cannot
// carry one of them, which only a publish directly to NATS can cause.
func jobHeader(m *client.Message) (http.Header, error) {
	h := http.Header{
		api.HeaderToken: {m.Token}, api.HeaderQueue: {m.Queue}, api.HeaderPriority: {m.Priority}, api.HeaderKey: {m.Key}, api.HeaderID: {m.ID},
		api.HeaderSeq: {strconv.FormatUint(m.Seq, 10)}, api.HeaderFence: {strconv.FormatUint(m.Fence, 10)},
		api.HeaderAttempt: {strconv.Itoa(m.Attempt)}, api.HeaderMaxAttempts: {strconv.Itoa(m.MaxAttempts)},
		api.HeaderSnoozes: {strconv.Itoa(m.Snoozes)}, api.HeaderCost: {strconv.FormatInt(m.Cost, 10)},
	}
	for name, value := range m.Headers {
		if name != "traceparent" && name != "tracestate" {
			name = api.HeaderPrefix + name
		}
		h.Set(name, value)
	}
	if m.Kind != "" {
		h.Set(api.HeaderKind, m.Kind)
	}
	if m.Lock != "" {
		h.Set(api.HeaderLock, m.Lock)
	}
	if m.LockLimit > 1 {
		h.Set(api.HeaderLockLimit, strconv.Itoa(m.LockLimit))
	}
	if !m.TimeoutAt.IsZero() {
		h.Set(api.HeaderTimeout, fmt.Sprint(max(time.Until(m.TimeoutAt).Milliseconds(), 1), "ms"))
	}
	if !m.GiveWayAt.IsZero() {
		h.Set(api.HeaderGiveWayAt, m.GiveWayAt.UTC().Format(time.RFC3339Nano))
	}
	setContentType(h, m.ContentType)
	headertext.Encode(h)
	for name, values := range h {
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(values[0]) {
			return nil, fmt.Errorf("the job's header %.64q cannot be sent over HTTP", name)
		}
	}
	return h, nil
}

// setContentType declares the body so that a framework passes it on. Frameworks consume forms and multipart bodies, take a
// body without a type for a form, and refuse a type that they cannot parse.
func setContentType(h http.Header, declared string) {
	media, _, err := mime.ParseMediaType(declared)
	isValid := err == nil && strings.Contains(media, "/") && !strings.Contains(media, "*")
	if isValid && media != "application/x-www-form-urlencoded" && !strings.HasPrefix(media, "multipart/") {
		h.Set("Content-Type", declared)
		return
	}
	h.Set("Content-Type", "application/octet-stream")
	if declared != "" {
		h.Set(headerContentType, declared)
	}
}
