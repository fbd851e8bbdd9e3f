package config

import (
	"cmp"
	"crypto/rand"
	_ "embed" // for the schema
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

// Schema is the JSON Schema (draft 2020-12) of the configuration file, for editors and for checks before a deploy. It
// describes each setting's type, allowed values, default and meaning. It omits the rules that involve several settings,
// so Parse is stricter.
//
//go:embed schema.json
var Schema string

// maxFileSize is the size limit of a configuration file, in bytes.
const maxFileSize = 1 << 20

// Load reads and validates the configuration file at path, and returns the configuration and any warnings. It expands
// variables from the environment, and generates agent.id if the file sets none.
//
// If the file is invalid, the configuration is nil and the error is an *Invalid that lists all problems. Load blocks
// for as long as the file system does.
func Load(path string) (*Config, []Problem, error) {
	return load(path, func(*decoder) {})
}

// LoadForTools is like Load, but for programs that run no agent, such as a backup. If the variable that holds
// dashboard.proxy_secret is not set, that is only a warning, and the secret is empty. The variable of outbox.url need not
// be set either.
func LoadForTools(path string) (*Config, []Problem, error) {
	return load(path, func(d *decoder) { d.forTools = true })
}

// load implements Load and its variants. It calls adjust to set the decoder's options before it parses the file.
func load(path string, adjust func(*decoder)) (*Config, []Problem, error) {
	data, err := readFile(path)
	if err != nil {
		return nil, nil, &Invalid{[]Problem{{path, 1, 1, "", "the file cannot be read: " + err.Error()}}, err}
	}
	d := newDecoder(path, len(data), os.LookupEnv)
	d.exists, d.folder, d.allowUnsynced = exists, folderOf(path), os.Getenv(allowUnsyncedVariable)
	adjust(d)
	c, warnings, err := d.parse(data)
	if err == nil && c.Agent.ID == "" {
		c.Agent.ID, c.Agent.MadeUp = randomID(), true
	}
	return c, warnings, err
}

// Parse is like Load, but parses data instead of reading a file. file is the name to show in problems. lookup returns
// the values of variables; if it is nil, no variables are set. Unlike Load, Parse leaves a missing agent.id empty,
// keeps a relative store_dir as it is, and ignores FAIRLEAD_ALLOW_UNSYNCED.
func Parse(file string, data []byte, lookup func(string) (string, bool)) (*Config, []Problem, error) {
	return newDecoder(file, len(data), orNoVariables(lookup)).parse(data)
}

// orNoVariables returns lookup, or a function that finds no variable if lookup is nil.
func orNoVariables(lookup func(string) (string, bool)) func(string) (string, bool) {
	if lookup == nil {
		return func(string) (string, bool) { return "", false }
	}
	return lookup
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// parse decodes and validates the contents of a configuration file. It returns the configuration and the warnings, or
// an *Invalid error if there are problems.
func (d *decoder) parse(data []byte) (*Config, []Problem, error) {
	c := new(Config)
	if n := d.parseDocument(string(data)); n != nil {
		d.read(d.resolve(n), "", root, reflect.ValueOf(c).Elem())
		c.Agent.ID = sanitizeAgentID(c.Agent.ID)
		d.validate(c)
		d.warnOfNames(c)
		d.warnOfOpenResults(c)
		d.warnOfMerges(c)
		d.noteSizedStreams(c)
	}
	for _, list := range [][]Problem{d.problems, d.warnings} { // sort by position in the file
		slices.SortStableFunc(list, func(a, b Problem) int { return cmp.Or(a.Line-b.Line, a.Column-b.Column) })
	}
	if len(d.problems) > 0 {
		return nil, d.warnings, &Invalid{Problems: d.problems}
	}
	return c, d.warnings, nil
}

// Dev returns a configuration for local development that keeps its sockets and all other files in dir.
// It has an embedded JetStream server in dir/jetstream, and a capsule and a queue that are both named "default". The
// queue has fair share, and the levels high, medium and low. No TCP port is opened, and each call generates a new
// agent id. The server does not sync each write, because the folder is temporary.
//
// The paths are not validated. If dir is long, dir/agent.sock can exceed the length limit of a socket path.
func Dev(dir string) *Config {
	c, _, err := Parse("the file of a trial run", []byte(`
nats: {embedded: {sync_interval: 2m}}
listen: {probes_http: "", dashboard_http: ""}
queues: [{name: default, priority_levels: [high, medium, low], fair_share: true}]
capsules: [{name: default, queues: [default], concurrency: 1024}]
`), nil)
	if err != nil {
		panic(err) // the text is constant, and a test parses it
	}
	c.Agent.ID = randomID()
	c.Capsules[0].FollowsSlots = true // nobody has chosen that concurrency, so it must not rule out prefetch
	c.Listen.Socket = filepath.Join(dir, "agent.sock")
	c.Listen.AdminSocket = filepath.Join(dir, "admin.sock")
	c.NATS.Embedded.StoreDir = filepath.Join(dir, "jetstream")
	return c
}

// readFile returns at most maxFileSize+1 bytes of a file. It opens the file with O_NONBLOCK, so that a named pipe
// without a writer reads as empty instead of blocking for ever.
func readFile(path string) (data []byte, err error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err == nil {
		defer f.Close()
		data, err = io.ReadAll(io.LimitReader(f, maxFileSize+1)) // the extra byte lets parseDocument detect a file that is too large
	}
	if errors.Is(err, syscall.EISDIR) {
		return nil, errors.New("this path is a folder: give the path of the configuration file")
	} else if named, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, named.Err
	}
	return data, err
}

var notInID = regexp.MustCompile(`[^A-Za-z0-9_-]+`)

// randomID returns an agent id that consists of the host name and a random suffix. The suffix distinguishes agents on
// the same host.
func randomID() string {
	host, _ := os.Hostname()
	host = strings.Trim(notInID.ReplaceAllString(host, "-"), "-")
	return fmt.Sprintf("%.64s-%s", cmp.Or(host, "agent"), strings.ToLower(rand.Text()[:6]))
}
