package manual

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// An example has one block for each of these languages, which the site shows as tabs. An each directive runs its commands once
// for each language, with a new dev agent that has the page's fairlead.yaml if there is one. In those commands, `example NAME` runs
// the example in the current language, and $language names that language. All languages must print the same.
//
// A Go example is the body of a func(ctx context.Context) error. Its context ends on SIGTERM, and its imports are added for it.
// It can find the agent only through FAIRLEAD_SOCKET, as under `fairlead run -- COMMAND`. client.New does not read that variable.
var exampleLanguages = []string{"python", "ts", "go", "ruby"}

const (
	beforeEachLanguage = `examples=$PAGES/examples started=$(cat "$PAGES/pids" 2>/dev/null | wc -l || true)
export TMPDIR=$(mktemp -d "$PAGES/XXX") # where clients look for the dev agent
export PYTHONPATH=$REPOSITORY/clients/python PYTHONUNBUFFERED=1 RUBYLIB=$REPOSITORY/clients/ruby/lib
mkdir -p node_modules && ln -sfn "$REPOSITORY/clients/node" node_modules/fairlead
example() {
  case $language in
  python) python3 "$examples/$1.python" ;;
  ts) esbuild --loader=ts <"$examples/$1.ts" >"$examples/$1.mjs" && node "$examples/$1.mjs" ;;
  go) FAIRLEAD_SOCKET=$TMPDIR/fairlead-dev-$UID/agent.sock TMPDIR=$examples "$examples/examples" "$1" ;;
  ruby) ruby -e '$stdout.sync = true; load ARGV[0]' "$examples/$1.ruby" ;;
  esac
}
test "$language" != go || test ! -f "$examples/main.go" || go build -ldflags=-w -o "$examples/examples" "$examples/main.go"
unset FAIRLEAD_SOCKET
serve fairlead run --dev $(test ! -f fairlead.yaml || echo --config fairlead.yaml)
eventually fairlead status
`
	afterEachLanguage = `for group in $(tail -n "+$((started + 1))" "$PAGES/pids"); do kill -KILL -- "-$group" || true; done
sed -i "$((started + 1)),\$d" "$PAGES/pids"
`
	goExamplesMain = `
func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if err := examples[os.Args[1]](ctx); err != nil {
		panic(err)
	}
}
`
)

// saveExample writes one language's version of an example. A page's Go examples become one program, because linking is slow.
func (r *reader) saveExample(b block) {
	name, text := b.Example+"."+b.Lang, b.Text
	if b.Lang == "go" {
		r.goExamples = append(r.goExamples, b)
		name, text = "main.go", goProgram(r.goExamples)
	}
	dir := filepath.Join(r.dir, ".pages", "examples")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		r.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

// goProgram returns a program that runs the example that its argument names.
func goProgram(examples []block) string {
	var body, head strings.Builder
	body.WriteString("var examples = map[string]func(context.Context) error{\n")
	for _, b := range examples {
		fmt.Fprintf(&body, "%q: func(ctx context.Context) error {\n%sreturn nil\n},\n", b.Example, b.Text)
	}
	body.WriteString("}\n" + goExamplesMain)
	head.WriteString("package main\n")
	for _, path := range []string{
		"context", "encoding/json", "errors", "fmt", "os", "os/signal", "strings", "sync/atomic", "syscall", "time",
		"github.com/fairlead/fairlead/agent/api", "github.com/fairlead/fairlead/client",
	} {
		if regexp.MustCompile(`\b` + filepath.Base(path) + `\.[A-Z]`).MatchString(body.String()) {
			fmt.Fprintf(&head, "import %q\n", path)
		}
	}
	return head.String() + body.String()
}

// runInEachLanguage runs an each directive, and reports whether it has succeeded.
func (r *reader) runInEachLanguage(at string, b block, printed *string) bool {
	needGems(r.t)
	if _, err := exec.LookPath("esbuild"); err != nil {
		harness.SkipUnlessCI(r.t, "esbuild is missing: run .ci/hosts")
	}
	languages := exampleLanguages
	if r.page.OnlyGo {
		languages = []string{"go"}
	}
	for i, language := range languages {
		out, err := r.shell.Run(block{Text: "language=" + language + "\n" + beforeEachLanguage + b.Text + afterEachLanguage})
		if err != nil {
			r.t.Errorf("%s, in %s: %v\nof\n%s", at, language, err, b.Text)
			return false
		}
		if i == 0 {
			*printed = out
		} else if out != *printed {
			r.t.Errorf("%s: %s prints %q, but %s prints %q", at, language, out, languages[0], *printed)
		}
	}
	return true
}

// An each directive runs every example, so that no tab is left untested.
func TestPageExamplesAreRun(t *testing.T) {
	for _, p := range testedPages(t) {
		for i, b := range p.Blocks {
			runs := func(later block) bool { return later.Each && strings.Contains(later.Text, "example "+b.Example) }
			if b.Example != "" && !slices.ContainsFunc(p.Blocks[i:], runs) {
				t.Errorf("%s:%d: no each directive runs the example %s", p.Name, b.Line, b.Example)
			}
		}
	}
}

// esbuild only strips types, so one run of the compiler checks the TypeScript of all pages against the client's declarations.
func TestPageExamplesHaveValidTypes(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	client, err := filepath.Abs("../../clients/node")
	if err != nil {
		t.Fatal(err)
	}
	tsc := filepath.Join(client, "node_modules/.bin/tsc")
	if _, err := os.Stat(tsc); err != nil {
		harness.SkipUnlessCI(t, "TypeScript is missing: run npm install in clients/node")
	}
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "node_modules"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(client, filepath.Join(dir, "node_modules/fairlead")); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"node_modules/zod", "node_modules/@sentry"} {
		if err := os.Symlink(filepath.Join(client, name), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	args := []string{"--noEmit", "--strict", "--skipLibCheck", "--module", "nodenext", "--typeRoots", client + "/node_modules/@types", "--types", "node"}
	for _, p := range testedPages(t) {
		for _, b := range p.Blocks {
			if b.Lang != "ts" {
				continue
			}
			name := fmt.Sprintf("%s-%d.mts", strings.ReplaceAll(p.Name, "/", "_"), b.Line)
			if err := os.WriteFile(filepath.Join(dir, name), []byte(b.Text), 0o600); err != nil {
				t.Fatal(err)
			}
			args = append(args, name)
		}
	}
	cmd := exec.CommandContext(t.Context(), tsc, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("tsc: %v\n%s", err, out)
	}
}
