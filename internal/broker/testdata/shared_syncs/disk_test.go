package sharedsyncs

import (
	"encoding/hex"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// tracedCalls are the system calls that change a file or write to a socket.
const tracedCalls = "trace=openat,write,writev,pwrite64,fsync,truncate,ftruncate,renameat,renameat2,unlinkat"

// call is a system call from a trace.
type call struct {
	name  string
	path  string   // of the descriptor in the first argument
	texts []string // the arguments that are strings
	rest  string   // the arguments after the last of those
	ended bool     // this is the end of a sync; all other calls are listed where they begin
}

var (
	callLine   = regexp.MustCompile(`^(\d+) +(?:<\.\.\. (\w+) resumed>|(\w+)\((?:\w+<([^>]*)>)?)`)
	lastNumber = regexp.MustCompile(`(\d+)(?:\)| <unfinished)`)
)

func unescape(s string) string {
	b, _ := hex.DecodeString(strings.ReplaceAll(s, `\x`, ""))
	return string(b)
}

// readTrace returns the calls of a trace in order. A sync is listed twice: where it begins, and where it ends.
func readTrace(t *testing.T, file string) (calls []call) {
	text, err := os.ReadFile(file)
	check(t, err)
	syncing := map[string]call{} // by thread
	for line := range strings.Lines(string(text)) {
		m := callLine.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		if m[3] != "" {
			c := call{name: m[3], path: unescape(m[4])}
			parts := strings.Split(line[len(m[0]):], `"`)
			for i := 1; i < len(parts); i += 2 {
				c.texts = append(c.texts, unescape(parts[i]))
			}
			c.rest = parts[len(parts)-1]
			calls, syncing[m[1]] = append(calls, c), c
		}
		if c := syncing[m[1]]; c.name == "fsync" && strings.Contains(line, " = 0") {
			c.ended = true
			calls = append(calls, c)
		}
	}
	return calls
}

func (c call) number() int {
	n, _ := strconv.Atoi(lastNumber.FindStringSubmatch(c.rest)[1])
	return n
}

type file struct {
	written []byte // what a reader would get
	syncing []byte // what the running sync covers
	synced  []byte // what a power cut leaves
	listed  bool   // its folder has been synced since it was created
	direct  bool   // each write syncs it
}

// disk follows the files of one folder through a trace. It assumes the worst: a file is removed or replaced at once,
// but written or created only by a sync. See also undoRemovals.
type disk struct {
	folder   string
	files    map[string]*file
	unlinked map[string]*file // since the last sync of the folder
	replaced map[string]*file // the files of a folder that was renamed since the last sync of its parent
}

// undoRemovals brings back the files whose removal no sync has covered.
func (d *disk) undoRemovals() {
	if d.replaced != nil {
		d.files = d.replaced
	}
	for path, f := range d.unlinked {
		if d.files[path] == nil {
			d.files[path] = f
		}
	}
}

// applyToFolder follows the calls with which a purge replaces the whole folder, and the syncs of folders.
func (d *disk) applyToFolder(c call) {
	switch renames := strings.HasPrefix(c.name, "rename"); {
	case renames && c.texts[0] == d.folder:
		d.replaced = maps.Clone(d.files)
		maps.DeleteFunc(d.files, func(path string, _ *file) bool { return filepath.Dir(path) == d.folder })
	case renames && c.texts[1] == d.folder:
		moved := map[string]*file{}
		for path, f := range d.files {
			moved[filepath.Join(d.folder, filepath.Base(path))], f.listed = f, false
		}
		d.files = moved
	case c.ended && c.path == filepath.Dir(d.folder):
		d.replaced = nil
	case c.ended && c.path == d.folder:
		clear(d.unlinked)
		for _, f := range d.files {
			f.listed = true
		}
	}
}

func readDisk(t *testing.T, folder string) *disk {
	d := &disk{folder: folder, files: map[string]*file{}, unlinked: map[string]*file{}}
	entries, err := os.ReadDir(folder)
	check(t, err)
	for _, e := range entries {
		path := filepath.Join(folder, e.Name())
		data, err := os.ReadFile(path)
		check(t, err)
		d.files[path] = &file{written: data, synced: data, listed: true}
	}
	return d
}

func (d *disk) apply(c call) {
	path := c.path
	if slices.Contains([]string{"openat", "truncate", "renameat", "renameat2", "unlinkat"}, c.name) {
		path = c.texts[0]
	}
	d.applyToFolder(c)
	if d.files[path] == nil && filepath.Dir(path) == d.folder && strings.Contains(c.rest, "O_CREAT") {
		d.files[path] = &file{}
	}
	f := d.files[path]
	if f == nil {
		return
	}
	switch c.name {
	case "openat":
		if strings.Contains(c.rest, "O_TRUNC") {
			f.written, f.synced = nil, nil
		}
		f.direct = strings.Contains(c.rest, "O_SYNC")
	case "write":
		f.written = slices.Concat(f.written, []byte(c.texts[0]))
	case "pwrite64":
		at := c.number()
		f.written = slices.Concat(f.written[:at], []byte(c.texts[0]), f.written[min(len(f.written), at+len(c.texts[0])):])
	case "truncate", "ftruncate":
		f.written = f.written[:c.number()]
		f.synced = f.synced[:min(len(f.synced), len(f.written))]
	case "fsync":
		if !c.ended {
			f.syncing = f.written
		} else {
			f.synced = f.syncing
		}
	case "renameat", "renameat2":
		d.files[c.texts[1]], f.listed = f, true
		delete(d.files, path)
	case "unlinkat":
		d.unlinked[path] = f
		delete(d.files, path)
	}
	if f.direct {
		f.synced = f.written
	}
}

// tears are the ways in which a power cut can leave the bytes that were appended since the last sync.
var tears = []struct {
	name  string
	leave func(tail []byte) []byte
}{
	{"nothing", func([]byte) []byte { return nil }},
	{"the first half", func(tail []byte) []byte { return tail[:len(tail)/2] }},
	{"the second half", func(tail []byte) []byte { return append(make([]byte, len(tail)/2), tail[len(tail)/2:]...) }},
	{"all but a few in the middle", func(tail []byte) []byte {
		torn := slices.Clone(tail)
		clear(torn[len(tail)/3 : min(len(tail), len(tail)/3+16)])
		return torn
	}},
	{"all", func(tail []byte) []byte { return tail }}, // as after a kill
}

// cut writes what a power cut leaves into another folder.
func (d *disk) cut(t *testing.T, folder string, leave func([]byte) []byte) {
	check(t, os.RemoveAll(folder))
	check(t, os.Mkdir(folder, 0o700))
	for path, f := range d.files {
		if f.listed {
			data := slices.Concat(f.synced, leave(f.written[len(f.synced):]))
			check(t, os.WriteFile(filepath.Join(folder, filepath.Base(path)), data, 0o600))
		}
	}
}
