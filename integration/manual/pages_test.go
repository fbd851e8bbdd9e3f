package manual

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
	"gopkg.in/yaml.v3"

	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/apitest"
)

// mostNotRun is how many blocks of all pages may be for reading only. Each has its reason in the page. Lower it when you can;
// a new one is worth a second thought.
const mostNotRun = 6

// testedPages lists the pages whose blocks are run.
func testedPages(t *testing.T) []*page {
	t.Helper()
	files := []string{"../../README.md"}
	for _, pattern := range []string{"../../docs/*.md", "../../examples/README.md", "../../examples/*/README.md", "../../clients/*/README.md"} {
		found, err := filepath.Glob(pattern)
		if err != nil || len(found) == 0 {
			t.Fatalf("%s: %d pages, %v", pattern, len(found), err)
		}
		files = append(files, found...)
	}
	var all []*page
	for _, file := range files {
		p, err := readPage(file, strings.TrimPrefix(file, "../../"))
		if err != nil {
			t.Error(err)
			continue
		}
		all = append(all, p)
	}
	return all
}

// Every block of every page runs, is compared or is checked, and the few that are for reading only say why.
func TestPages(t *testing.T) {
	harness.Parallel(t)
	all := testedPages(t)
	var notRun []string
	for _, p := range all {
		for _, b := range p.Blocks {
			if b.NotRun != "" && !b.Output {
				notRun = append(notRun, fmt.Sprintf("%s:%d: %s", p.Name, b.Line, b.NotRun))
			}
		}
	}
	t.Logf("%d blocks are for reading only:\n%s", len(notRun), strings.Join(notRun, "\n"))
	if len(notRun) > mostNotRun {
		t.Errorf("%d blocks are not run, and at most %d may be", len(notRun), mostNotRun)
	}
	for _, p := range all {
		each, err := readings(p)
		if err != nil {
			t.Error(err)
		}
		for _, reading := range each {
			t.Run(strings.ReplaceAll(reading.Name, "/", "_"), func(t *testing.T) {
				if isLongPage(p) {
					harness.Slow(t)
				}
				harness.Parallel(t)
				read(t, reading)
			})
		}
	}
}

// A reader is somebody who types a page.
type reader struct {
	t       *testing.T
	page    *page
	dir     string
	shell   *shell
	replace *strings.Replacer
	env     []string

	goExamples []block // all that the page has shown so far
}

// read types a page from top to bottom.
func read(t *testing.T, p *page) {
	r := &reader{t: t, page: p, dir: harness.TempDir(t)}
	// The names that pages use and a test cannot have. The folder stands for the repository's root.
	replaced := []string{
		"unix:///tmp/fairlead-…/agent.sock", "unix://" + r.dir + "/run/agent.sock",
		"/run/fairlead", r.dir + "/run",
		"/etc/fairlead", r.dir,
		"go run ./cmd/agent", "fairlead",
		"go run ../../cmd/agent", "fairlead",
		"bin/fairlead-jobs", "bin/fairlead-jobs",
		"bin/fairlead", harness.Fairlead,
		`pip install --no-index --find-links "$DIST" fairlead-bin fairlead-client`, "export PYTHONPATH=$REPOSITORY/clients/python", // deploy/check/release runs these two lines
		`npm install "$DIST"/fairlead-bin-[0-9]*.tgz "$DIST"/fairlead-node-*.tgz`, "mkdir node_modules && ln -s $REPOSITORY/clients/node node_modules/fairlead",
		"pip install ./clients/python", "export PYTHONPATH=$REPOSITORY/clients/python", // client_install_test.go installs from a clone
		"go run first.go", "go run $PWD/first.go",
		"go run ./worker", "go run $PWD/worker/main.go",
		"127.0.0.1:9464", fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t)),
		"127.0.0.1:9465", fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t)),
	}
	url := ""
	for _, given := range p.Given {
		switch given {
		case "nats":
			url = harness.StartNATSWith(t, `server_name: "nats-0"`).URL
			replaced = append(replaced, "nats://nats:4222", url)
		case "cluster":
			replaced = append(replaced, givenThreeHosts(t)...)
		case "celery", "django":
			replaced = append(replaced, givenFramework(t, given)...)
		case "postgres":
			replaced = append(replaced, givenPostgres(t)...)
		case "drivers":
			replaced = append(replaced, givenDrivers(t)...)
		case "flask":
			if _, err := exec.LookPath("flask"); err != nil {
				harness.SkipUnlessCI(t, err.Error())
			}
			port := harness.FreePort(t)
			replaced = append(replaced, "--port 5000", fmt.Sprint("--port ", port), "127.0.0.1:5000", fmt.Sprint("127.0.0.1:", port),
				"listen(5000", fmt.Sprint("listen(", port))
		case "java":
			replaced = append(replaced, givenJava(t)...)
		case "php":
			replaced = append(replaced, givenPHP(t, r.dir)...)
		case "zod":
			if _, err := os.Stat("../../clients/node/node_modules/zod"); err != nil {
				harness.SkipUnlessCI(t, "zod is missing: run npm install in clients/node")
			}
		case "sentry":
			replaced = append(replaced, givenSentry(t)...)
		case "ruby":
			needGems(t)
		case "rails":
			needGems(t, "railties", "activerecord", "actionmailer", "sqlite3", "delayed_job_active_record", "bundler")
			if err := os.CopyFS(filepath.Join(r.dir, "clients/ruby"), os.DirFS("../../clients/ruby")); err != nil {
				t.Fatal(err)
			}
		case "systemd":
			return // deploy/check/release types such a page, as root on a host of its own
		case "examples":
			if err := os.CopyFS(filepath.Join(r.dir, "examples"), os.DirFS("../../examples")); err != nil {
				t.Fatal(err)
			}
		default:
			t.Fatalf("%s: there is no %q to be given", p.Name, given)
		}
	}
	r.replace = strings.NewReplacer(replaced...)
	r.env = pageEnvironment(t, r.dir, url)
	r.shell = pageShell(t, r.dir, url)
	t.Cleanup(func() {
		if t.Failed() {
			served, _ := os.ReadFile(filepath.Join(r.dir, ".pages", "served"))
			t.Logf("what the page's servers say:\n%s", harness.Tail(string(served)))
		}
	})
	printed := ""
	for _, b := range p.Blocks {
		if !r.block(b, &printed) {
			return
		}
	}
}

// needGems ends a test that lacks Ruby or one of these gems.
func needGems(t *testing.T, names ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "ruby", append([]string{"-e", "ARGV.each { |name| gem name }"}, names...)...).CombinedOutput(); err != nil {
		harness.SkipUnlessCI(t, fmt.Sprintf("run .ci/ruby: %v\n%.300s", err, out))
	}
}

// pageEnvironment is the environment of whoever types a page in a folder.
func pageEnvironment(t *testing.T, dir, natsURL string) []string {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	return harness.Environment("PATH="+filepath.Dir(harness.Fairlead)+":"+os.Getenv("PATH"), "HOME="+dir, "TMPDIR="+dir, "POD_NAME=orders-7f9c", "NATS_URL="+natsURL, "REPOSITORY="+root,
		"FAIRLEAD_SOCKET=unix://"+dir+"/run/agent.sock", "GOCACHE="+goVariable(t, "GOCACHE"), "GOMODCACHE="+goVariable(t, "GOMODCACHE"))
}

// pageShell starts a shell for such a reader, and ends it, and all that was started in it, with the test.
func pageShell(t *testing.T, dir, natsURL string) *shell {
	t.Helper()
	shell, err := newShell(t.Context(), dir, pageEnvironment(t, dir, natsURL), 4*harness.Timeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(shell.Close)
	return shell
}

// block types one block, or looks at it. It is false when going on makes no sense.
func (r *reader) block(b block, printed *string) bool {
	at := fmt.Sprintf("%s:%d", r.page.Name, b.Line)
	b.Text, b.Until = r.replace.Replace(b.Text), r.replace.Replace(b.Until)
	switch {
	case b.NotRun != "":
	case b.File != "":
		file := filepath.Join(r.dir, b.File)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			r.t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(b.Text), 0o600); err != nil {
			r.t.Fatal(err)
		}
	case b.Example != "":
		r.saveExample(b)
	case b.Each:
		return r.runInEachLanguage(at, b, printed)
	case b.Lang == "sh" && natsLine.MatchString(b.Text) && !natsCommand(r.t):
		r.t.Logf("%s: not run, there is no nats command on this machine: go install github.com/nats-io/natscli/nats@v0.5.1", at)
	case b.Lang == "sh":
		started := time.Now()
		out, err := r.shell.Run(b)
		if err != nil {
			r.t.Errorf("%s: %v\nof\n%s", at, err, b.Text)
			return false
		}
		if took := time.Since(started); took > 3*time.Second {
			r.t.Logf("%s: took %v", at, took)
		}
		*printed = out
	case b.Output:
		if problem := b.Compare(*printed); problem != "" {
			r.t.Errorf("%s: what is printed %s", at, problem)
		}
	case b.Schema != "":
		r.checkSchema(at, b)
	case b.Lang == "yaml":
		r.validate(at, b.Text)
	}
	return true
}

// openAPI opens the description of the socket API.
var openAPI = sync.OnceValues(func() (*apitest.Document, error) { return apitest.Open("../../docs/openapi.yaml") })

// checkSchema checks JSON against a schema of the API; where the page has …, members may be missing.
func (r *reader) checkSchema(at string, b block) {
	d, err := openAPI()
	if err != nil {
		r.t.Fatal(err)
	}
	err = d.Validate("#/components/schemas/"+b.Schema, b.Lang == "text", []byte(b.Text))
	if invalid := new(jsonschema.ValidationError); err != nil && !(strings.Contains(b.Text, "…") && errors.As(err, &invalid) && onlyLeftOut(invalid)) {
		r.t.Errorf("%s: %v", at, err)
	}
}

// onlyLeftOut reports whether nothing is wrong but members that are missing, or that stand for others.
func onlyLeftOut(e *jsonschema.ValidationError) bool {
	switch k := e.ErrorKind.(type) {
	case *kind.Required:
		return true
	case *kind.Format:
		return k.Got == "…"
	case *kind.AdditionalProperties:
		return slices.Equal(k.Properties, []string{"…"})
	}
	return len(e.Causes) > 0 && !slices.ContainsFunc(e.Causes, func(c *jsonschema.ValidationError) bool { return !onlyLeftOut(c) })
}

// validate checks a file, or a part of one after what it lacks was added.
func (r *reader) validate(at, text string) {
	var parts map[string]yaml.Node
	if err := yaml.Unmarshal([]byte(text), &parts); err != nil {
		r.t.Errorf("%s: %v", at, err)
		return
	}
	if _, ok := parts["nats"]; !ok {
		text += "nats: {url: nats://nats:4222}\n"
	}
	if _, ok := parts["queues"]; !ok {
		text += "queues:\n" + missingQueues(parts["capsules"])
	}
	file := filepath.Join(r.dir, ".pages", "part.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		r.t.Fatal(err)
	}
	cmd := exec.CommandContext(r.t.Context(), harness.Fairlead, "validate", "--config", file)
	cmd.Env = append(slices.Clip(r.env), "DASHBOARD_PROXY_SECRET=0123456789abcdef")
	if out, err := cmd.CombinedOutput(); err != nil {
		r.t.Errorf("%s: %v\n%s\nof\n%s", at, err, out, text)
	}
}

// missingQueues writes the queues that capsules name.
func missingQueues(capsules yaml.Node) string {
	names := map[string]bool{"orders": true}
	var list []struct {
		Queues []string `yaml:"queues"`
	}
	_ = capsules.Decode(&list) // what is wrong with it, validate says
	for _, c := range list {
		for _, name := range c.Queues {
			names[name] = true
		}
	}
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(names)) {
		text.WriteString("  - name: " + name + "\n")
	}
	return text.String()
}

// natsLine finds the command line of NATS in a block.
var natsLine = regexp.MustCompile(`(?m)^nats `)

// natsCommand reports whether it is on this machine. In CI it has to be.
func natsCommand(t *testing.T) bool {
	t.Helper()
	_, err := exec.LookPath("nats")
	if err != nil && os.Getenv("CI") != "" {
		t.Fatal("no nats on the PATH: .ci/run installs it")
	}
	return err == nil
}

// goVariable keeps go's caches where they are, whatever HOME says.
func goVariable(t *testing.T, name string) string {
	t.Helper()
	out, err := exec.Command("go", "env", name).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}
