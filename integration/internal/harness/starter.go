package harness

import (
	"regexp"
	"strings"
)

var (
	sharedSettings = regexp.MustCompile(`(?m)^x-defaults: &defaults\n((?:  .*\n)+)`)
	yamlAnchor     = regexp.MustCompile(` &\w+`)
)

// StarterQueue takes the file that init writes, and returns an entry for the list of queues that spells out its shared settings.
// Tests can then edit each of several entries by itself.
func StarterQueue(file, name string) string {
	entry, shared := "  - name: "+name+"\n", sharedSettings.FindStringSubmatch(file)
	if shared == nil { // an older init has written them into its queue
		_, settings, _ := strings.Cut(file, "  - name: default\n")
		return entry + settings
	}
	for line := range strings.Lines(shared[1]) {
		entry += "  " + yamlAnchor.ReplaceAllString(line, "")
	}
	return entry
}
