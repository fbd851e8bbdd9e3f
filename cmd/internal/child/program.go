package child

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// Find returns the path of the named program, following the rules of env(1). PATH may contain relative entries, and
// defaults to /bin and /usr/bin if it is unset.
func Find(name string) (string, error) {
	if _, set := os.LookupEnv("PATH"); !set && !strings.Contains(name, "/") {
		for _, folder := range []string{"/bin", "/usr/bin"} {
			if path, err := exec.LookPath(filepath.Join(folder, name)); err == nil {
				return path, nil
			}
		}
	}
	path, err := exec.LookPath(name)
	if errors.Is(err, exec.ErrDot) { // safe, because the user chose both the command and PATH
		return path, nil
	}
	return path, err
}

// spawn starts the program at path, and returns its process id.
func spawn(path string, args, env []string) (pid int, err error) {
	settings := &syscall.ProcAttr{Env: env, Files: []uintptr{0, 1, 2}, Sys: attributes()}
	path, args = throughLauncher(path, args, env)
	err = withShellFallback(path, args, func(path string, args []string) (err error) {
		pid, err = syscall.ForkExec(path, args, settings)
		return err
	})
	return pid, err
}

// withShellFallback calls execute for the program at path. Like env(1), it falls back to /bin/sh for a text file that
// the kernel cannot execute, such as a script without a #! line.
func withShellFallback(path string, args []string, execute func(path string, args []string) error) error {
	err := execute(path, args)
	if errors.Is(err, syscall.ENOEXEC) && isText(path) {
		return execute("/bin/sh", append([]string{"sh", "--", path}, args[1:]...))
	}
	return err
}

// isText reports whether the first 128 bytes of the file contain no NUL byte. This tells a script from a binary for
// another architecture, for which a shell would only report a confusing syntax error.
func isText(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	head := make([]byte, 128)
	n, _ := f.Read(head)
	return !strings.Contains(string(head[:n]), "\x00")
}
