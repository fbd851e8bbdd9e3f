package manual

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// exampleApp is a running example that serves a JSON API.
type exampleApp struct {
	t       *testing.T
	url     string
	process *harness.Process
}

// startExampleApp starts the script examples/NAME/run, and waits until it has printed the address of its web server.
func startExampleApp(t *testing.T, name string) exampleApp {
	t.Helper()
	if _, err := exec.LookPath("python3"); err != nil {
		harness.SkipUnlessCI(t, err.Error())
	}
	p := harness.Start(t, name, exec.Command("../../examples/"+name+"/run"), "PORT=0", "PATH="+filepath.Dir(harness.Fairlead)+":"+os.Getenv("PATH"))
	t.Cleanup(func() { // a kill would leave the script's children running
		_ = p.Cmd.Process.Signal(harness.SIGTERM)
		p.Wait(harness.Timeout)
	})
	app := exampleApp{t: t, process: p}
	address := regexp.MustCompile(`Open http://127\S+\n`)
	harness.Eventually(t, "the application prints its address", harness.Timeout, func() bool {
		app.url = strings.TrimSpace(strings.TrimPrefix(address.FindString(p.Stdout.String()), "Open"))
		return app.url != ""
	})
	return app
}

// request makes a call, checks its status, and decodes the response.
func (s exampleApp) request(method, path, body string, status int, into any) {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), method, s.url+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	defer answer.Body.Close()
	if err := json.NewDecoder(answer.Body).Decode(into); err != nil || answer.StatusCode != status {
		s.t.Fatalf("%s %s: status %d, want %d; %v", method, path, answer.StatusCode, status, err)
	}
}
