//go:build !darwin

package natsserver

import (
	"os"
	"strconv"
	"strings"
)

// listProcesses returns the arguments of each process that this user can see, by its id.
func listProcesses() (map[int][]string, error) {
	entries, err := os.ReadDir("/proc")
	all := map[int][]string{}
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil {
			line, _ := os.ReadFile("/proc/" + entry.Name() + "/cmdline") // the process may have ended
			all[pid] = strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00")
		}
	}
	return all, err
}
