package child

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// Find returns the path of a program by the rules of env(1): PATH may have relative entries, and has a default if it is not set.
func Find(name string) (string, error) {
	if _, set := os.LookupEnv("PATH"); !set && !strings.Contains(name, "/") {
		for _, folder := range []string{"/bin", "/usr/bin"} {
			if path, err := exec.LookPath(filepath.Join(folder, name)); err == nil {
				return path, nil
			}
		}
	}
	path, err := exec.LookPath(name)
	if errors.Is(err, exec.ErrDot) { // the user has chosen both the command and PATH
		return path, nil
	}
	return path, err
}

// spawn starts a program. Like env(1), it has a shell run a file that the kernel cannot, such as a script without a #! line.
func spawn(path string, args, env []string) (pid int, err error) {
	settings := &syscall.ProcAttr{Env: env, Files: []uintptr{0, 1, 2}, Sys: attributes()}
	pid, err = syscall.ForkExec(path, args, settings)
	if errors.Is(err, syscall.ENOEXEC) && isText(path) {
		return syscall.ForkExec("/bin/sh", append([]string{"sh", "--", path}, args[1:]...), settings)
	}
	return pid, err
}

// isText tells a script from a binary for another processor, of which a shell would report only a syntax error.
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
