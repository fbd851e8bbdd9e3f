package natsserver

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/nats-io/nats-server/v2/server"
)

// nats-server's own --signal looks for processes by their name. A server in this binary has the same name as an agent, so
// this file tells them apart by their arguments.

// commandName is the name of the stock program, and of the command that runs the built-in server.
const commandName = "nats-server"

// signaller sends signals to the NATS servers among the machine's processes.
type signaller struct {
	programs  []string // the names that this binary has, beside any with "fairlead" in it
	processes func() (map[int][]string, error)
	kill      func(pid int, signal syscall.Signal) error
}

func newSignaller() signaller {
	executable, _ := os.Executable() // the other names remain
	return signaller{[]string{filepath.Base(os.Args[0]), filepath.Base(executable)}, listProcesses, syscall.Kill}
}

// isServer reports whether a process with these arguments is a built-in or a stock server.
func (s signaller) isServer(args []string) bool {
	if len(args) == 0 {
		return false
	}
	name := filepath.Base(args[0])
	if len(args) > 1 && !strings.HasPrefix(args[1], "-") { // a stock server has no commands
		return args[1] == commandName && (strings.Contains(name, "fairlead") || slices.Contains(s.programs, name))
	}
	return strings.Contains(name, commandName)
}

// send carries out the value of --signal: SIGNAL, or SIGNAL=PID. PID can be a file that has it, or a prefix with a "*".
func (s signaller) send(request string) error {
	command, target, _ := strings.Cut(request, "=")
	signal, err := server.CommandToSignal(server.Command(command))
	if err != nil {
		return err
	}
	if content, err := os.ReadFile(target); err == nil {
		target = strings.TrimSpace(string(content))
	}
	pids, err := s.find(target)
	for _, pid := range pids {
		if failed := s.kill(pid, signal); failed != nil {
			err = errors.Join(err, fmt.Errorf("signal %q %d: %w", command, pid, failed))
		}
	}
	return err
}

// find returns the servers that target names.
func (s signaller) find(target string) ([]int, error) {
	prefix, several := strings.CutSuffix(target, "*")
	wanted, err := strconv.Atoi(prefix)
	if prefix != "" && err != nil {
		return nil, fmt.Errorf("invalid pid: %s", prefix)
	}
	all, err := s.processes()
	if err != nil {
		return nil, fmt.Errorf("the processes cannot be listed, so send the signal with kill: %w", err)
	}
	var servers []int
	for pid, args := range all {
		if pid != os.Getpid() && s.isServer(args) {
			servers = append(servers, pid)
		}
	}
	slices.Sort(servers)
	switch {
	case prefix != "" && !several && !slices.Contains(servers, wanted):
		return nil, fmt.Errorf("process %d is not a running NATS server, and got no signal", wanted)
	case prefix != "" && !several:
		return []int{wanted}, nil
	case len(servers) == 0:
		return nil, errors.New("no nats-server processes running")
	case len(servers) > 1 && !several:
		return nil, fmt.Errorf("multiple nats-server processes running: %v; choose one with --signal SIGNAL=PID", servers)
	}
	return slices.DeleteFunc(servers, func(pid int) bool { return !strings.HasPrefix(strconv.Itoa(pid), prefix) }), nil
}
