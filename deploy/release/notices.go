package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/go-licenses/v2/licenses"
)

// noticesName is the name of the file that accompanies the binary in every package, archive and image.
const noticesName = "THIRD_PARTY_NOTICES.txt"

const noticesHeader = `Fairlead is licensed under the Apache License 2.0. Its binary also contains the software of others.
This file has their licences and notices.

Fairlead has changed nats-server with four patches, which are in the folder deploy/release of Fairlead's source:

- nats-server.patch changes one line of server/filestore.go, so that deleted messages do not return after a crash.
- nats-server-shared-syncs.patch lets waiting writes share one sync, and removes the records of a failed sync. It changes
  filestore.go, jetstream_api.go and stream.go in the folder server, and adds filestore_sharedsync.go and
  stream_sharedsync.go.
- nats-server-synced-removals.patch changes server/filestore.go and server/stream.go, so that a confirmed removal survives
  a power cut.
- nats-server-due-schedules.patch changes server/scheduler.go, so that many due schedules do not stall the server.

The container images also contain Mozilla's list of root certificates, under the Mozilla Public License 2.0
(https://mozilla.org/MPL/2.0/). Its source is the file lib/ckfw/builtins/certdata.txt of Mozilla's NSS.
`

// allowedLicences lists the licences that ask only for their text and their notices. Any other needs a person's decision.
var allowedLicences = []string{"Apache-2.0", "BSD-2-Clause", "BSD-3-Clause", "ISC", "MIT"}

// component is software of others that the binary contains.
type component struct {
	name    string
	root    string   // the folder with its source
	folders []string // the folders in root that the binary uses. Each can have a licence of its own
}

// notices writes the licences and notices of everything that the binaries contain. It fails if a licence is missing,
// unknown or not allowed.
func (r *release) notices() error {
	components, err := r.components()
	if err != nil {
		return err
	}
	classifier, err := licenses.NewClassifier()
	if err != nil {
		return err
	}
	text := []byte(noticesHeader)
	for _, c := range components {
		notices, err := c.notices(classifier)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		text = append(text, notices...)
	}
	return os.WriteFile(r.file(noticesName), text, 0o644)
}

// components returns Go itself, the dashboard's libraries, and the modules that the binary of any chosen platform links.
func (r *release) components() ([]*component, error) {
	toolchain := "GOTOOLCHAIN=" + r.toolchain
	goRoot, err := commandOutput(r.source, []string{toolchain}, "go", "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	byName := map[string]*component{}
	add := func(name, root, folder string) {
		if byName[name] == nil {
			byName[name] = &component{name: name, root: root}
		}
		byName[name].folders = append(byName[name].folders, folder)
	}
	add("Go "+strings.TrimPrefix(r.toolchain, "go"), goRoot, goRoot)

	thirdParty := filepath.Join(r.source, "internal/apps/dashboard/page/third_party")
	libraries, err := os.ReadDir(thirdParty)
	if err != nil {
		return nil, err
	}
	for _, library := range libraries {
		folder := filepath.Join(thirdParty, library.Name())
		add(library.Name()+", in the dashboard", folder, folder)
	}

	const format = "{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}\t{{.Dir}}\t{{$.Dir}}{{end}}{{end}}"
	for _, p := range r.platforms {
		env := []string{toolchain, "GOOS=" + p.os, "GOARCH=" + p.arch, "CGO_ENABLED=0", "GOFLAGS=", "GOWORK=off"}
		packages, err := commandOutput(r.source, env, "go", "list", "-deps", "-f", format, "./cmd/fairlead")
		if err != nil {
			return nil, err
		}
		for line := range strings.SplitSeq(packages, "\n") {
			fields := strings.Split(line, "\t")
			add(fields[0], fields[1], fields[2])
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b *component) int { return strings.Compare(a.name, b.name) }), nil
}

// notices returns the text of each licence and notice that covers the component's folders, under a heading.
func (c *component) notices(classifier licenses.Classifier) (text []byte, err error) {
	files, err := c.legalFiles()
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		if isLicence(file) {
			if err := checkLicence(classifier, file); err != nil {
				return nil, err
			}
		}
		content, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		rule := strings.Repeat("=", 80)
		text = fmt.Appendf(text, "\n%s\n%s: %s\n%[1]s\n\n%[4]s", rule, c.name, strings.TrimPrefix(file, c.root+"/"), content)
	}
	return text, nil
}

// legalFiles returns the paths of the licences and notices in the component's folders and above them. It fails if no
// licence covers one of the folders.
func (c *component) legalFiles() (files []string, err error) {
	for _, folder := range c.folders {
		found, err := licenses.FindCandidates(folder, c.root)
		if err != nil {
			return nil, err
		}
		found = slices.DeleteFunc(found, func(file string) bool { return hasName(file, "README") || filepath.Ext(file) == ".go" })
		if !slices.ContainsFunc(found, isLicence) {
			return nil, fmt.Errorf("no licence file covers %s: remove the dependency, or ask its authors for one", folder)
		}
		files = append(files, found...)
	}
	slices.Sort(files)
	return slices.Compact(files), nil
}

// isLicence reports whether a legal file is a licence, and not a notice.
func isLicence(file string) bool { return !hasName(file, "NOTICE") }

// hasName reports whether the name of a file begins with an upper-case prefix, in any case.
func hasName(file, prefix string) bool {
	return strings.HasPrefix(strings.ToUpper(filepath.Base(file)), prefix)
}

// checkLicence fails unless the classifier recognises the file, and all licences in it are allowed.
func checkLicence(classifier licenses.Classifier, file string) error {
	found, err := classifier.Identify(file)
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return fmt.Errorf("the licence in %s is unknown: remove the dependency", file)
	}
	for _, licence := range found {
		if !slices.Contains(allowedLicences, licence.Name) {
			return fmt.Errorf("%s has the licence %s: remove the dependency, or meet its terms and add it to allowedLicences", file, licence.Name)
		}
	}
	return nil
}
