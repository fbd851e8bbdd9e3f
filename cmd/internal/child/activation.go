package child

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// launcherName is the program name under which this binary acts as a launcher.
//
// With socket activation, a server uses its inherited sockets only if LISTEN_PID holds its own process id; see
// sd_listen_fds(3). That id is unknown before the fork, and Go runs no code between fork and exec. So this binary starts
// a copy of itself, the launcher, which sets the variable and then replaces itself with the command.
const launcherName = "fairlead-launcher"

// ownListenPID returns the environment entry that assigns the inherited sockets to this process.
func ownListenPID() string { return "LISTEN_PID=" + strconv.Itoa(os.Getpid()) }

// throughLauncher returns the path and arguments that start a command through the launcher, if env assigns sockets to
// this process. Otherwise, or if this binary cannot be found, it returns them unchanged.
func throughLauncher(path string, args, env []string) (string, []string) {
	if !slices.Contains(env, ownListenPID()) {
		return path, args
	}
	self, err := os.Executable()
	if err != nil {
		return path, args
	}
	return self, append([]string{launcherName, path}, args...)
}

// ExecIfLauncher replaces this process with the user's command, if [Start] has started it for that purpose. It then
// returns only if the command cannot be executed. In any other process, it returns nil.
//
// Call it from an init function. Those run on the main thread, which is the only one with the parent-death signal.
func ExecIfLauncher() error {
	if len(os.Args) < 3 || os.Args[0] != launcherName {
		return nil
	}
	// LISTEN_PIDFDID is an optional second identifier of the agent's process, which a server would check too.
	env := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "LISTEN_PID=") || strings.HasPrefix(v, "LISTEN_PIDFDID=")
	})
	env = append(env, ownListenPID())
	err := withShellFallback(os.Args[1], os.Args[2:], func(path string, args []string) error { return syscall.Exec(path, args, env) })
	return fmt.Errorf("%q: %w", os.Args[1], err)
}
