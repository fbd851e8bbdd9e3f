package witness

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/durable"
	"github.com/fairlead/fairlead/internal/service/store"
)

const (
	fileSuffix   = ".store"
	maxFileBytes = 64 << 10
)

// lastingFolders are the variables in which systemd names a service's folders that outlast a boot. The second matters if
// the first is an embedded store, and is lost with it.
var lastingFolders = []string{"STATE_DIRECTORY", "CACHE_DIRECTORY"}

// userinfo matches what stands for the credentials in a printed URL.
var userinfo = regexp.MustCompile(`//[^/@]*@`)

// files are the copies of a record. Each is in a folder that can be lost without the others.
type files []*file

type file struct {
	path string
	data []byte // what was read, or last given to a write
}

// placeOf describes where the bucket of cfg is.
func placeOf(cfg *config.Config) string {
	n := cfg.NATS
	if n.Embedded != nil {
		return fmt.Sprintf("store=%s prefix=%s bucket=%s", store.FolderOf(n.Embedded), n.Prefix, cfg.Coordination.Bucket)
	}
	var urls config.URLs
	for _, url := range n.URLs {
		urls = append(urls, userinfo.ReplaceAllString(config.URLs{url}.String(), "//"))
	}
	slices.Sort(urls)
	return fmt.Sprintf("url=%s domain=%s prefix=%s bucket=%s", urls, n.Domain, n.Prefix, cfg.Coordination.Bucket)
}

// pathsOf returns where the record of a place is kept.
func pathsOf(cfg *config.Config, place string) []string {
	var folders []string
	for _, variable := range lastingFolders {
		if first, _, _ := strings.Cut(os.Getenv(variable), ":"); first != "" {
			folders = append(folders, first)
		}
	}
	if e := cfg.NATS.Embedded; e != nil {
		folders = append(folders, string(store.FolderOf(e)))
	}
	// The agents of several installations may share such a folder.
	sum, paths := sha256.Sum256([]byte(place)), []string{cfg.Listen.Socket + fileSuffix}
	for _, folder := range folders {
		if path := filepath.Join(folder, fmt.Sprintf("fairlead.%x%s", sum[:4], fileSuffix)); !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// readFiles returns the files of cfg, and the newest record that they have about its place.
func readFiles(cfg *config.Config) (all files, newest record) {
	place := placeOf(cfg)
	var newestAt time.Time
	for _, path := range pathsOf(cfg, place) {
		data, at := readOwnFile(path)
		all = append(all, &file{path, data})
		var r record
		// The files of 1.4.0 show whether a URL has credentials.
		if json.Unmarshal(data, &r) == nil && userinfo.ReplaceAllString(r.Place, "//") == place && at.After(newestAt) {
			newest, newestAt = r, at
		}
	}
	newest.Place = place
	return all, newest
}

// readOwnFile returns the content of a file and the time of its last change. Others may write to the socket's folder, so
// it returns nothing unless only this user can have written the file.
func readOwnFile(path string) ([]byte, time.Time) {
	f, info, err := durable.Open(path)
	if err != nil {
		return nil, time.Time{}
	}
	defer f.Close()
	if stat, _ := info.Sys().(*syscall.Stat_t); stat == nil || int(stat.Uid) != os.Geteuid() || info.Mode().Perm()&0o022 != 0 {
		return nil, time.Time{}
	}
	data, _ := io.ReadAll(io.LimitReader(f, maxFileBytes)) // a part of a record is not valid
	return data, info.ModTime()
}

// write puts r into each file that has something else. It warns of a failure, and tries again with the next record.
func (all files) write(r record, log hclog.Logger) {
	data, _ := json.Marshal(r) // a record always has a JSON form
	for _, f := range all {
		if bytes.Equal(f.data, data) {
			continue
		}
		f.data = data
		if err := durable.Replace(f.path, data, 0o600); err != nil {
			log.Warn("the next agent may not notice if NATS loses its store", "file", f.path, "error", err)
		}
	}
}
