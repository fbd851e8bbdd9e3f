package natsserver

import (
	"encoding/binary"
	"strings"

	"golang.org/x/sys/unix"
)

// listProcesses returns the arguments of each process that this user can see, by its id.
func listProcesses() (map[int][]string, error) {
	list, err := unix.SysctlKinfoProcSlice("kern.proc.all")
	all := map[int][]string{}
	for _, p := range list {
		// The answer has the number of arguments, the program's path, padding, the arguments, and the environment.
		raw, err := unix.SysctlRaw("kern.procargs2", int(p.Proc.P_pid))
		if err != nil || len(raw) < 4 {
			continue
		}
		_, rest, _ := strings.Cut(string(raw[4:]), "\x00")
		args := strings.Split(strings.TrimLeft(rest, "\x00"), "\x00")
		all[int(p.Proc.P_pid)] = args[:min(len(args), int(binary.NativeEndian.Uint32(raw)))]
	}
	return all, err
}
