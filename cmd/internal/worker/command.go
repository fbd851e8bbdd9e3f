package worker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/fairlead/fairlead/client"
)

const (
	// termGrace is how long a command may take to exit after SIGTERM before it gets SIGKILL.
	termGrace = 10 * time.Second
	// pipeGrace is how long the worker keeps reading a command's output after the command has exited. The limit is
	// needed because a background process may keep the pipes open.
	pipeGrace = 2 * time.Second

	// abandonAfter is how long after a job's revocation the worker should give up on its command. A command that still
	// runs by then has survived SIGKILL, for example in uninterruptible I/O.
	abandonAfter = 2 * termGrace
)

// errNULInMetadata fails a job whose metadata contains a NUL byte, which an environment variable cannot hold. Removing
// or replacing the byte is unsafe, because it could turn one tenant's key into another's.
var errNULInMetadata = errors.New("the job's metadata has a NUL byte, which cannot be passed in an environment variable")

// execute runs the command for job m, with report as its file descriptor 3. It returns nil if the command exits with 0,
// and otherwise an error that includes the end of its stderr. The command gets SIGTERM when ctx ends, and SIGKILL when
// r.killed ends.
func (r *Runner) execute(ctx context.Context, m *client.Message, report *os.File) error {
	variables := jobEnv(m)
	if strings.ContainsRune(strings.Join(variables, ""), 0) {
		return errNULInMetadata
	}
	errs := &tailWriter{to: r.stderr}
	command := &exec.Cmd{
		Path: r.path, Args: r.command, Env: append(inheritedEnv(), variables...),
		Stdin: bytes.NewReader(m.Data), Stdout: r.stdout, Stderr: errs,
		SysProcAttr: ProcAttr(), WaitDelay: pipeGrace, ExtraFiles: []*os.File{report},
	}
	// Linux sends the parent-death signal when the thread that started the child exits, so this thread must outlive the
	// child.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := command.Start(); err != nil {
		return fmt.Errorf("it could not be started: %w", err)
	}
	// Signal the whole process group, so that the children of a shell script are stopped too.
	processes := processGroup(command.Process.Pid)
	defer processes.terminateOnParentDeath()()
	ended := make(chan struct{})
	stopTerm := context.AfterFunc(ctx, func() {
		defer close(ended)
		processes.terminate(r.grace)
	})
	stopKill := context.AfterFunc(r.killed, func() { processes.signal(syscall.SIGKILL) })
	err := command.Wait()
	if !stopTerm() {
		<-ended
	}
	stopKill()
	go processes.reap()
	last := errs.finish()
	switch {
	case err == nil || errors.Is(err, exec.ErrWaitDelay) && command.ProcessState.Success():
		return nil
	case last == "":
		return err
	}
	return fmt.Errorf("%w: %s", err, last)
}

// inheritedEnv returns this process's environment without the FAIRLEAD_HEADER_ variables. If this worker was itself
// started for a job, that job's headers must not leak into its commands.
func inheritedEnv() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "FAIRLEAD_HEADER_") })
}

// jobEnv returns the FAIRLEAD_* environment variables that pass the metadata of job m to a command.
func jobEnv(m *client.Message) []string {
	variables := []string{
		"FAIRLEAD_TOKEN=" + m.Token,
		"FAIRLEAD_QUEUE=" + m.Queue,
		"FAIRLEAD_PRIORITY=" + m.Priority,
		"FAIRLEAD_KEY=" + m.Key,
		"FAIRLEAD_SEQ=" + strconv.FormatUint(m.Seq, 10),
		"FAIRLEAD_ATTEMPT=" + strconv.Itoa(m.Attempt),
		"FAIRLEAD_MAX_ATTEMPTS=" + strconv.Itoa(m.MaxAttempts),
		"FAIRLEAD_SNOOZES=" + strconv.Itoa(m.Snoozes),
		"FAIRLEAD_COST=" + strconv.FormatInt(m.Cost, 10),
		"FAIRLEAD_ID=" + m.ID,
		"FAIRLEAD_KIND=" + m.Kind,
		"FAIRLEAD_FENCE=" + strconv.FormatUint(m.Fence, 10),
		"FAIRLEAD_CONTENT_TYPE=" + m.ContentType,
		"FAIRLEAD_ENQUEUED_AT=" + m.EnqueuedAt.UTC().Format(time.RFC3339Nano),
	}
	if m.Lock != "" {
		variables = append(variables, "FAIRLEAD_LOCK="+strings.ReplaceAll(m.Lock, "\x00", "%00"), "FAIRLEAD_LOCK_LIMIT="+strconv.Itoa(m.LockLimit))
	}
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		variables = append(variables, "FAIRLEAD_HEADER_"+variableName(name)+"="+m.Headers[name])
	}
	return variables
}

// variableName converts a header name for use in an environment variable's name. It upper-cases ASCII letters, keeps
// digits, and replaces everything else with underscores.
func variableName(name string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case 'a' <= r && r <= 'z':
			return r - 'a' + 'A'
		case 'A' <= r && r <= 'Z', '0' <= r && r <= '9':
			return r
		}
		return '_'
	}, name)
}
