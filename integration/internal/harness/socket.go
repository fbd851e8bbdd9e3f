package harness

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"syscall"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const SIGTERM = syscall.SIGTERM

// Call does one request and returns the whole answer.
func (a *Agent) Call(client *http.Client, method, path string, body []byte, headers ...string) (*http.Response, []byte, error) {
	request, err := http.NewRequestWithContext(a.T.Context(), method, "http://agent"+path, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	for i := 0; i+1 < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	answer, err := client.Do(request)
	if err != nil {
		return nil, nil, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	return answer, text, err
}

// Get reads path into v.
func (a *Agent) Get(path string, v any) {
	a.T.Helper()
	answer, text, err := a.Call(a.HTTP, http.MethodGet, path, nil)
	if err != nil || answer.StatusCode != http.StatusOK {
		a.T.Fatalf("GET %s: %v %s %s", path, err, StatusText(answer), text)
	}
	if err := json.Unmarshal(text, v); err != nil {
		a.T.Fatalf("GET %s: %v in %s", path, err, text)
	}
}

func StatusText(answer *http.Response) string {
	if answer == nil {
		return "no answer"
	}
	return answer.Status
}

// TryPublish publishes one message and returns the answer: what was stored, or the error.
func (a *Agent) TryPublish(queue, payload string, headers ...string) (api.Published, *api.Error) {
	a.T.Helper()
	answer, text, err := a.Call(a.HTTP, http.MethodPost, "/v1/queues/"+queue+"/messages", []byte(payload), headers...)
	if err != nil {
		a.T.Fatalf("publish: %v", err)
	}
	if answer.StatusCode == http.StatusCreated {
		var stored api.Published
		if err := json.Unmarshal(text, &stored); err != nil {
			a.T.Fatalf("publish: %v in %s", err, text)
		}
		return stored, nil
	}
	return api.Published{}, a.DecodeError(answer, text)
}

// DecodeError reads an error's body, and checks that it has the form of all errors.
func (a *Agent) DecodeError(answer *http.Response, text []byte) *api.Error {
	a.T.Helper()
	var body api.ErrorBody
	if err := json.Unmarshal(text, &body); err != nil || body.Error == nil || body.Error.Code == "" || body.Error.Message == "" {
		a.T.Fatalf("%s with the body %q, want an error with code and message", answer.Status, text)
	}
	if want := body.Error.Code.HTTPStatus(); answer.StatusCode != want {
		a.T.Errorf("%s has status %d, want %d", body.Error.Code, answer.StatusCode, want)
	}
	return body.Error
}

// Publish publishes one message that must be stored.
func (a *Agent) Publish(queue, payload string, headers ...string) api.Published {
	a.T.Helper()
	stored, refused := a.TryPublish(queue, payload, headers...)
	if refused != nil {
		a.T.Fatalf("publish %q %q: %v", payload, headers, refused)
	}
	return stored
}

// Batch publishes all, each of which must be stored.
func (a *Agent) Batch(queue string, all ...BatchJob) {
	a.T.Helper()
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	for _, n := range all {
		if err := encoder.Encode(n); err != nil {
			a.T.Fatal(err)
		}
	}
	results := a.BatchText(queue, body.Bytes())
	if len(results) != len(all) {
		a.T.Fatalf("batch of %d was answered with %d lines", len(all), len(results))
	}
	for i, r := range results {
		if r.Error != nil || r.Seq == 0 {
			a.T.Fatalf("batch: line %d: %+v", i+1, r.Error)
		}
	}
}

// BatchText publishes lines as they are.
func (a *Agent) BatchText(queue string, body []byte) []api.BatchResult {
	a.T.Helper()
	answer, text, err := a.Call(a.HTTP, http.MethodPost, "/v1/queues/"+queue+"/batch", body)
	if err != nil || answer.StatusCode != http.StatusOK {
		a.T.Fatalf("batch: %v %s %s", err, StatusText(answer), text)
	}
	var results []api.BatchResult
	for lines := json.NewDecoder(bytes.NewReader(text)); lines.More(); {
		var r api.BatchResult
		if err := lines.Decode(&r); err != nil {
			a.T.Fatalf("batch: %v", err)
		}
		results = append(results, r)
	}
	return results
}

func Seconds(d time.Duration) string { return fmt.Sprintf("%gs", d.Seconds()) }

func Median[T cmp.Ordered](of []T) T {
	sorted := slices.Sorted(slices.Values(of))
	return sorted[len(sorted)/2]
}
