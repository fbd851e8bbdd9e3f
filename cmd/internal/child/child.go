package child

import (
	"errors"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"
)

// broadcastDelay is how long to wait before relaying a signal. It gives a sender that signals processes one by one time
// to reach the others.
const broadcastDelay = 100 * time.Millisecond

// appSignals lists the signals that are relayed automatically, because apps use them and the agent does not. The
// remaining signals report a fault or a resource limit of this process, belong to Go's runtime, or are handled by the
// caller of Start.
var appSignals = append(systemSignals(), syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGALRM, syscall.SIGVTALRM,
	syscall.SIGWINCH, syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU, syscall.SIGCONT)

// Process is a running command. Its methods are safe for concurrent use.
type Process struct {
	relayed    chan syscall.Signal // written by Relay, read by supervise
	terminated chan struct{}       // written by Terminate, read by supervise
	done       chan struct{}
	code       int // set before done is closed

	// Only the goroutine that reaps children uses these fields and sends signals, so no signal can go to a reused
	// process id.
	pid     int
	witness witness
	job     jobControl
}

// Start runs the program at path with this process's stdin, stdout and stderr. args[0] is the program's name. Signals
// are relayed to the program until it exits, except for SIGTERM, SIGINT and SIGHUP. The caller handles those three, and
// can forward them with [Process.Relay].
func Start(path string, args, env []string) (*Process, error) {
	p := &Process{relayed: make(chan syscall.Signal), terminated: make(chan struct{}), done: make(chan struct{})}
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // Linux sends the parent-death signal when the thread that started the command ends
		defer runtime.UnlockOSThread()
		exits, others := make(chan os.Signal, 1), make(chan os.Signal, 32)
		signal.Notify(exits, syscall.SIGCHLD)
		defer signal.Stop(exits)
		signal.Notify(others, appSignals...) // never unsubscribed, or a late SIGQUIT would crash the agent
		p.witness.start()
		var err error
		p.pid, err = spawn(path, args, env)
		started <- err
		if err == nil {
			p.supervise(exits, others)
		}
		p.witness.stop()
		close(p.done)
	}()
	if err := <-started; err != nil {
		<-p.done
		return nil, err
	}
	return p, nil
}

// Done returns a channel that is closed when the command has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// ExitCode waits for the command to exit, and returns its exit code. If a signal killed the command, the code is 128
// plus the signal's number.
func (p *Process) ExitCode() int {
	<-p.done
	return p.code
}

// Relay forwards a signal that this process has received to the command, unless the command received it directly. It
// blocks while an earlier signal is being relayed.
func (p *Process) Relay(s syscall.Signal) {
	select {
	case p.relayed <- s:
	case <-p.done:
	}
}

// Terminate sends SIGTERM to the command. It blocks while an earlier signal is being relayed.
func (p *Process) Terminate() {
	select {
	case p.terminated <- struct{}{}:
	case <-p.done:
	}
}

// SignalCode returns the exit code that shells report for a process that was killed by signal s.
func SignalCode(s syscall.Signal) int { return 128 + int(s) }

// supervise relays signals and reaps children until the command exits. exits receives SIGCHLD, and others receives the
// signals in appSignals.
func (p *Process) supervise(exits, others <-chan os.Signal) {
	for !p.reap() {
		p.job.suspendIfCommandStopped(time.Now())
		select {
		case <-exits:
		case s := <-p.relayed:
			p.relay(s)
		case s := <-others:
			p.relay(s.(syscall.Signal))
		case <-p.terminated:
			_ = syscall.Kill(p.pid, syscall.SIGTERM)
		}
	}
}

// relay sends s to the command, unless the witness process shows that the command has already received it. It can block
// for broadcastDelay.
func (p *Process) relay(s syscall.Signal) {
	received := time.Now()
	if !p.job.recordSignal(s, received) {
		return
	}
	// The witness cannot detect these two signals, and a duplicate is harmless.
	if s == syscall.SIGWINCH || s == syscall.SIGCONT {
		_ = syscall.Kill(p.pid, s)
		return
	}
	time.Sleep(broadcastDelay)
	// If the command has left the process group, it missed a signal to the group even though the witness got it.
	if group, _ := syscall.Getpgid(p.pid); !p.witness.sawSignal(s, received) || group != syscall.Getpgrp() {
		_ = syscall.Kill(p.pid, s)
	}
}

// reap collects all children that have exited, without blocking, and reports whether the command was one of them. It
// also records which children have stopped or continued.
func (p *Process) reap() (exited bool) {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG|syscall.WUNTRACED|syscall.WCONTINUED, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case pid <= 0:
			return exited
		case !status.Exited() && !status.Signaled():
			p.recordStop(pid, stopSignal(status))
		case pid == p.pid && status.Signaled():
			p.code, exited = SignalCode(status.Signal()), true
		case pid == p.pid:
			p.code, exited = status.ExitStatus(), true
		case pid == p.witness.pid:
			p.witness.recordExit(status)
			if status.Signaled() { // a witness that exited by itself would only exit again
				p.witness.start()
			}
		}
	}
}

// recordStop records that signal s has stopped the child pid. s is 0 if the child has continued.
func (p *Process) recordStop(pid int, s syscall.Signal) {
	switch {
	case pid == p.pid:
		p.job.stoppedBy = s
	case pid == p.witness.pid && s != 0:
		p.witness.recordStop(s)
	}
}

// stopSignal returns the signal that stopped a process, or 0 if status does not describe a stopped process.
func stopSignal(status syscall.WaitStatus) syscall.Signal {
	if status.Stopped() {
		return status.StopSignal()
	}
	return 0
}
