package client

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/fairlead/fairlead/agent/api"
)

// headerName matches a valid HTTP header name, which RFC 9110 calls a token.
var headerName = regexp.MustCompile("^[!#$%&'*+.^_`|~0-9A-Za-z-]+$")

// header encodes the metadata of m as HTTP request headers. If a name or value cannot be sent in a header, it returns
// the invalid-header error that the agent would return.
func (m *Message) header() (http.Header, error) {
	h := http.Header{}
	var bad error
	set := func(name, value string) {
		if value != "" {
			if i := strings.IndexFunc(value, unicode.IsControl); i >= 0 {
				bad = &api.Error{Code: api.CodeInvalidHeader, Message: fmt.Sprintf("%s has a control character at byte %d: leave it out", name, i)}
			}
			h[http.CanonicalHeaderKey(name)] = []string{value}
		}
	}
	set(api.HeaderPriority, m.Priority)
	set(api.HeaderKey, url.PathEscape(m.Key)) // the agent always percent-decodes the key, and keeps a + as it is
	set(api.HeaderPlan, m.Plan)
	set(api.HeaderWeight, m.Weight)
	set(api.HeaderID, m.ID)
	set(api.HeaderDedup, string(m.Dedup))
	set(api.HeaderKind, m.Kind)
	set(api.HeaderLock, url.PathEscape(m.Lock))
	if m.LockLimit != 0 {
		set(api.HeaderLockLimit, strconv.Itoa(m.LockLimit))
	}
	set(api.HeaderReplace, m.Replace)
	set(api.HeaderCompress, m.Compress)
	if m.Delay != 0 {
		set(api.HeaderDelay, max(m.Delay, 0).String())
	}
	if !m.At.IsZero() {
		set(api.HeaderAt, m.At.Format(time.RFC3339Nano))
	}
	if m.TTL != 0 {
		set(api.HeaderTTL, m.TTL.String())
	}
	if m.Timeout != 0 {
		set(api.HeaderTimeout, m.Timeout.String())
	}
	if m.Cost == ZeroCost {
		set(api.HeaderCost, "0")
	} else if m.Cost != 0 {
		set(api.HeaderCost, strconv.FormatInt(m.Cost, 10))
	}
	// Send no default Content-Type, because the agent would store it as if the publisher had set it.
	h["Content-Type"] = nil
	set("Content-Type", m.ContentType)
	for name, value := range m.Headers {
		switch strings.ToLower(name) {
		case "traceparent", "tracestate":
			set(name, value)
		default:
			if !headerName.MatchString(name) {
				bad = &api.Error{Code: api.CodeInvalidHeader, Message: fmt.Sprintf("%q is not a valid header name: use letters, digits and hyphens", name)}
			}
			set(api.HeaderPrefix+name, value)
			if value == "" { // set skips empty values, but an application header may be empty
				h[http.CanonicalHeaderKey(api.HeaderPrefix+name)] = []string{""}
			}
		}
	}
	return h, bad
}

// Publish calls [Client.Publish] on the agent at FAIRLEAD_SOCKET, or at DefaultSocket. Connections are reused between
// calls.
func Publish(ctx context.Context, queue string, m Message) (api.Published, error) {
	c, err := sharedClient()
	if err != nil {
		return api.Published{}, err
	}
	return c.Publish(ctx, queue, m)
}

// Publish stores m as a job in queue, and returns once JetStream has confirmed it.
//
// After ErrConnectionLost, or an *api.Error with the code outcome_unknown, the job may or may not have been stored. It
// is then safe to publish again if m has an ID and does not use DedupNone.
func (c *Client) Publish(ctx context.Context, queue string, m Message) (api.Published, error) {
	return postMessage[api.Published](ctx, c, queuePath(queue)+"/messages", &m)
}

// PublishInOrder calls [Client.PublishInOrder] on the agent at FAIRLEAD_SOCKET, or at DefaultSocket.
func PublishInOrder(ctx context.Context, queue string, jobs []Message) ([]api.Published, error) {
	c, err := sharedClient()
	if err != nil {
		return nil, err
	}
	return c.PublishInOrder(ctx, queue, jobs)
}

// PublishInOrder publishes jobs one at a time, and stops at the first error. Use it when a job must not be stored without the
// jobs before it, such as a completion job after its children. For independent jobs, [Client.PublishBatch] is much faster.
//
// The call is not atomic. It returns one result for each confirmed job, also after an error. A duplicate counts as confirmed.
// The error wraps the error of [Client.Publish] for jobs[len(results)]. No later job has been sent.
func (c *Client) PublishInOrder(ctx context.Context, queue string, jobs []Message) ([]api.Published, error) {
	results := make([]api.Published, 0, len(jobs))
	for i := range jobs {
		published, err := c.Publish(ctx, queue, jobs[i])
		if err != nil {
			return results, fmt.Errorf("publishing stopped at job %d of %d: %w", i+1, len(jobs), err)
		}
		results = append(results, published)
	}
	return results, nil
}

// isDeduplicated reports whether the agent drops or replaces a second copy of m.
func (m *Message) isDeduplicated() bool {
	return strings.TrimSpace(m.ID) != "" && !strings.EqualFold(strings.TrimSpace(string(m.Dedup)), string(DedupNone))
}

// postMessage sends m to path in a POST request, and decodes the response into a T. It first waits if the client
// already has maxPublishing such requests in flight.
func postMessage[T any](ctx context.Context, c *Client, path string, m *Message) (none T, err error) {
	header, err := m.header()
	if err != nil {
		return none, err
	}
	maps.Copy(header, deliveryHeader(ctx))
	r := request{method: http.MethodPost, path: path, body: m.Data, header: header, publishes: true, repeatable: m.isDeduplicated()}
	out, err := call[T](ctx, c, r)
	if err != nil {
		return none, err
	}
	return *out, nil
}
