package harness

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// Metrics maps each series of an agent to its value. A key has the form name{a=b,c=d}, with sorted labels. The value of
// a histogram is its number of observations.
type Metrics map[string]float64

// Scrape reads /metrics at address with Prometheus's parser, and returns the values and the raw text.
func (a *Agent) Scrape(address string) (all Metrics, text string) {
	a.T.Helper()
	status, text, err := Probe(address, "/metrics")
	if err != nil || status != 200 {
		a.T.Fatalf("/metrics: %d, %v", status, err)
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(text))
	if err != nil {
		a.T.Fatalf("/metrics cannot be read: %v\n%s", err, text)
	}
	all = Metrics{}
	for name, family := range families {
		for _, m := range family.Metric {
			all[name+series(m)] = m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount())
		}
	}
	return all, text
}

func series(m *dto.Metric) string {
	var labels []string
	for _, l := range m.Label {
		labels = append(labels, l.GetName()+"="+l.GetValue())
	}
	if labels == nil {
		return ""
	}
	slices.Sort(labels)
	return "{" + strings.Join(labels, ",") + "}"
}

// AwaitMetrics waits until each series in want has the wanted value at address.
func (a *Agent) AwaitMetrics(address string, want Metrics) {
	a.T.Helper()
	var missing []string
	for deadline := time.Now().Add(Timeout); ; time.Sleep(50 * time.Millisecond) {
		all, _ := a.Scrape(address)
		missing = nil
		for name, n := range want {
			if got, ok := all[name]; !ok || got != n {
				missing = append(missing, fmt.Sprintf("%s is %v (there: %v), want %v", name, got, ok, n))
			}
		}
		if missing == nil {
			return
		}
		if time.Now().After(deadline) {
			slices.Sort(missing)
			a.T.Fatal(strings.Join(missing, "\n"))
		}
	}
}

// Probe sends a GET request for path to an agent's TCP address, and returns the response.
func Probe(address, path string) (status int, body string, err error) {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: Dial}, Timeout: 10 * time.Second}
	answer, err := client.Get("http://" + address + path)
	if err != nil {
		return 0, "", err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	return answer.StatusCode, string(text), err
}
