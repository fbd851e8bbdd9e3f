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

// Schema is the JSON Schema (draft 2020-12) of the YAML file, for editors and
// checks before a deploy. It knows the types, words, bounds, defaults and
// meanings of single settings. It does not know what spans several, so Parse
// refuses more.
//
//go:embed schema.json
var Schema string

// maxFileSize is how big a file may be, in bytes.
const maxFileSize = 1 << 20

// Load reads a file, with variables from the environment, and fills an absent
// agent.id. It returns the configuration and what is probably not meant. If
// anything is wrong, the configuration is nil and the error is an *Invalid
// with all of it.
//
// Load blocks as long as the file system does.
func Load(path string) (*Config, []Problem, error) {
	return load(path, func(*decoder) {})
}

// load reads a file with a decoder that adjust has prepared.
func load(path string, adjust func(*decoder)) (*Config, []Problem, error) {
	data, err := readFile(path)
	if err != nil {
		return nil, nil, &Invalid{[]Problem{{path, 1, 1, "", "the file cannot be read: " + err.Error()}}, err}
	}
	d := newDecoder(path, len(data), os.LookupEnv)
	d.exists = exists
	adjust(d)
	c, warnings, err := d.parse(data)
	if err == nil && c.Agent.ID == "" {
		c.Agent.ID, c.Agent.MadeUp = randomID(), true
	}
	return c, warnings, err
}

// Parse is Load for text that is already there. It is a pure function of its
// arguments: file only names the text in problems, lookup is asked for the
// variables (nil: there are none), and an absent agent.id stays empty.
func Parse(file string, data []byte, lookup func(string) (string, bool)) (*Config, []Problem, error) {
	if lookup == nil {
		lookup = func(string) (string, bool) { return "", false }
	}
	return newDecoder(file, len(data), lookup).parse(data)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func (d *decoder) parse(data []byte) (*Config, []Problem, error) {
	c := new(Config)
	if n := d.parseDocument(string(data)); n != nil {
		d.read(n, "", root, reflect.ValueOf(c).Elem())
		c.Agent.ID = sanitizeAgentID(c.Agent.ID)
		d.validate(c)
		d.warnOfNames(c)
		d.warnOfOpenResults(c)
	}
	for _, list := range [][]Problem{d.problems, d.warnings} { // into the order of the file
		slices.SortStableFunc(list, func(a, b Problem) int { return cmp.Or(a.Line-b.Line, a.Column-b.Column) })
	}
	if len(d.problems) > 0 {
		return nil, d.warnings, &Invalid{Problems: d.problems}
	}
	return c, d.warnings, nil
}

// Dev returns the configuration of a trial run whose files are all in one
// folder: an embedded JetStream in dir/jetstream, a queue "default" with the
// levels high, medium and low and fair share, a capsule "default" that reads
// it, and the sockets. It opens no TCP port. Each call makes a new agent id.
//
// The paths are not checked: with a long dir, dir/agent.sock can be longer than
// a socket's path may be.
func Dev(dir string) *Config {
	c, _, err := Parse("the file of a trial run", []byte(`
nats: {embedded: {}}
listen: {probes_http: "", dashboard_http: ""}
queues: [{name: default, priority_levels: [high, medium, low], fair_share: true}]
capsules: [{name: default, queues: [default], concurrency: 1024}]
`), nil)
	if err != nil {
		panic(err) // a test reads it
	}
	c.Agent.ID = randomID()
	c.Listen.Socket = filepath.Join(dir, "agent.sock")
	c.Listen.AdminSocket = filepath.Join(dir, "admin.sock")
	c.NATS.Embedded.StoreDir = filepath.Join(dir, "jetstream")
	return c
}

// readFile reads a file of bounded size. Without O_NONBLOCK, opening a named
// pipe that nobody writes to would hang; with it, that pipe is an empty file.
func readFile(path string) (data []byte, err error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err == nil {
		defer f.Close()
		data, err = io.ReadAll(io.LimitReader(f, maxFileSize+1)) // one byte more is enough for document to refuse the file
	}
	if errors.Is(err, syscall.EISDIR) {
		return nil, errors.New("this path is a folder: give the path of the configuration file")
	} else if named, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, named.Err
	}
	return data, err
}

var notInID = regexp.MustCompile(`[^A-Za-z0-9_-]+`)

// randomID names an agent after its host. The suffix keeps two agents of one
// host apart.
func randomID() string {
	host, _ := os.Hostname()
	host = strings.Trim(notInID.ReplaceAllString(host, "-"), "-")
	return fmt.Sprintf("%.64s-%s", cmp.Or(host, "agent"), strings.ToLower(rand.Text()[:6]))
}
