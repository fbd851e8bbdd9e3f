package command

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/client/clienttest"
)

func TestWorkPostsJobsWithTheSecretOfItsFileOrElseOfItsVariable(t *testing.T) {
	const inVariable, inFile = "the-secret-of-the-variable", "the_secret_of_the_file"
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte(inFile+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, flags := range map[string][]string{inVariable: nil, inFile: {"--secret-file", file}} {
		app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get("Fairlead-Secret"); got != want {
				t.Errorf("the secret is %q, want %q", got, want)
			}
			w.Header().Set("Fairlead-Result", "done")
		}))
		defer app.Close()
		agent := clienttest.New(t)
		for range 5 {
			agent.Put(0, "acme", "x")
		}
		s := newShell(t, agent)
		s.env[secretVariable] = inVariable
		s.mustRun(0, append([]string{"work", "default", "--concurrency", "2", "--exit-when-empty", "--url", app.URL}, flags...)...)
		if errs := s.errs.String(); !strings.HasPrefix(errs, "fairlead: work: 5 jobs: 5 acked, 0 nacked, 0 lost, 0 killed in ") {
			t.Errorf("stderr: %s", errs)
		}
	}
}
