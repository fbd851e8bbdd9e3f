package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// giveWayTimeout is how long a job waits to hear whether it should give way.
const giveWayTimeout = 2 * time.Second

// stepAgent makes the requests about the steps of one delivery.
type stepAgent struct {
	client *Client
	token  string
	held   context.Context // ends when the job is revoked
}

func (a *stepAgent) path(rest string) string { return "/v1/messages/" + url.PathEscape(a.token) + rest }

// read returns the job's stored steps and decided waits, the oldest first. It returns an error unless it has the whole list.
func (a *stepAgent) read() ([]api.Step, error) {
	res, body, err := a.send(request{method: http.MethodGet, path: a.path("/steps"), header: http.Header{api.HeaderSignals: {"true"}}})
	if err != nil {
		return nil, err
	}
	if res.StatusCode != http.StatusOK || res.ContentLength < 0 && len(res.TransferEncoding) == 0 {
		return nil, fmt.Errorf("the list of steps may be incomplete: the response has the status %d and the length %d", res.StatusCode, res.ContentLength)
	}
	var steps []api.Step
	for line := range bytes.Lines(body) {
		var step api.Step
		if err := json.Unmarshal(line, &step); err != nil || step.Value == nil {
			return nil, fmt.Errorf("the list of steps has an invalid line: %.100q", line)
		}
		steps = append(steps, step)
	}
	return steps, nil
}

// put stores a step, and returns the value that counts. That is an earlier value if the job already had the step.
func (a *stepAgent) put(name string, value []byte, cost *int64) (json.RawMessage, error) {
	path := a.path("/steps/" + url.PathEscape(name))
	if cost != nil {
		path += fmt.Sprintf("?cost=%d", *cost)
	}
	_, stored, err := a.send(request{method: http.MethodPut, path: path, body: value})
	return stored, err
}

// ask posts a request without a body to a path below the delivery, and decodes the response.
func (a *stepAgent) ask(path string, answer any) error {
	_, body, err := a.send(request{method: http.MethodPost, path: a.path(path)})
	if err != nil {
		return err
	}
	return json.Unmarshal(body, answer)
}

// askGiveWay asks once whether the job should give way. A failure means no.
func (a *stepAgent) askGiveWay(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(WithDelivery(ctx, ""), giveWayTimeout) // without a delivery, it waits for no agent
	defer cancel()
	answer, err := call[api.GiveWay](ctx, a.client, request{method: http.MethodPost, path: a.path("/give-way")})
	return err == nil && answer.GiveWay
}

// send repeats r while the agent or NATS is unavailable, until the job is revoked. A repeated write is safe, because the
// first stored value wins.
func (a *stepAgent) send(r request) (*http.Response, []byte, error) {
	for pause := minBackoff; ; pause = nextBackoff(pause) {
		res, body, err := a.client.doOnce(a.held, r)
		if !isOutage(err) {
			return res, body, err
		}
		sleep(a.held, jitter(pause))
	}
}

// stepError converts the error of a request for the step name to the handler's result.
func stepError(name string, err error) error {
	err = fmt.Errorf("client: step %q: %w", name, err)
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Code == api.CodePayloadTooLarge {
		return Reject(err)
	}
	return err
}
