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

// SIGTERM is the signal that drains an agent or stops a server cleanly.
const SIGTERM = syscall.SIGTERM

// Call sends one request with client, and returns the response and its whole body. The headers alternate between names
// and values.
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

// Get sends a GET request to the app socket and decodes the response into v. It fails the test unless the status is
// 200.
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

// StatusText returns the status of a response, or "no answer" if it is nil.
func StatusText(answer *http.Response) string {
	if answer == nil {
		return "no answer"
	}
	return answer.Status
}

// TryPublish publishes one job, and returns the receipt or the API's error.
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

// DecodeError decodes the error in a response's body. It checks that the error has a code and a message, and that the
// status matches the code.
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

// Publish publishes one job, and fails the test if the agent refuses it.
func (a *Agent) Publish(queue, payload string, headers ...string) api.Published {
	a.T.Helper()
	stored, refused := a.TryPublish(queue, payload, headers...)
	if refused != nil {
		a.T.Fatalf("publish %q %q: %v", payload, headers, refused)
	}
	return stored
}

// Batch publishes the jobs in one batch, and fails the test unless all of them are stored.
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

// BatchText publishes body as a batch without changing it, and returns the result of each line.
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

// Seconds formats d in seconds, as in "0.5s".
func Seconds(d time.Duration) string { return fmt.Sprintf("%gs", d.Seconds()) }

// Median returns the middle value. Of an even number of values, it returns the higher of the middle two.
func Median[T cmp.Ordered](of []T) T {
	sorted := slices.Sorted(slices.Values(of))
	return sorted[len(sorted)/2]
}
