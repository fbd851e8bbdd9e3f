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
	// termGrace is how long a command may take to end after SIGTERM, before it is killed.
	termGrace = 10 * time.Second
	// pipeGrace is how long the output of a command is read after it exited: something it left running may hold it open.
	pipeGrace = 2 * time.Second

	// AbandonAfter is the time past its limit after which a command has survived SIGKILL, as one in uninterruptible I/O does.
	AbandonAfter = 2 * termGrace
)

// errNULInMetadata is the reason of a nack for a message whose metadata no environment can carry. To cut or replace it could turn one
// tenant's key into another's.
var errNULInMetadata = errors.New("the job's metadata has a NUL byte, which cannot be passed in an environment variable")

// execute runs the command for m. The error says why it did not exit with 0. The command gets SIGTERM when ctx ends, and
// SIGKILL when r.killed does.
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
	// The kernel ties "parent died" to the thread that started the child, so this thread has to live as long as the child.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := command.Start(); err != nil {
		return fmt.Errorf("it could not be started: %w", err)
	}
	// Signals go to the whole group: a shell's children are meant as well.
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

// inheritedEnv is the environment of this process, without the variables of a message that this worker itself was started for.
func inheritedEnv() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "FAIRLEAD_HEADER_") })
}

// jobEnv returns the variables that describe m.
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

// variableName turns a header's name into a part of a variable's.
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
