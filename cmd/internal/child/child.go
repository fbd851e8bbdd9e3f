package child

import (
	"errors"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"
)

// broadcastDelay is how long a sender may take to signal the other processes after this one.
const broadcastDelay = 100 * time.Millisecond

// appSignals are the signals that mean nothing to the agent, and that apps give a meaning. The others report a fault or a limit of
// this process, belong to Go's runtime, or are handled by the caller.
var appSignals = append(systemSignals(), syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGALRM, syscall.SIGVTALRM,
	syscall.SIGWINCH, syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU, syscall.SIGCONT)

// Process is a command that was started. Its methods are safe for several goroutines.
type Process struct {
	relayed    chan syscall.Signal // written by Relay, read by supervise
	terminated chan struct{}       // written by Terminate, read by supervise
	done       chan struct{}
	code       int // set before done is closed

	// The goroutine that reaps is also the only one that signals, so no signal goes to a process id that was reused.
	pid     int
	witness witness
	job     jobControl
}

// Start runs the program at path with this process's stdin, stdout and stderr. args begins with the program's name. Signals are
// relayed to it until it exits, except for SIGTERM, SIGINT and SIGHUP: the caller handles those, and relays them itself.
func Start(path string, args, env []string) (*Process, error) {
	p := &Process{relayed: make(chan syscall.Signal), terminated: make(chan struct{}), done: make(chan struct{})}
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // Linux sends the parent-death signal when the thread that started the command ends
		defer runtime.UnlockOSThread()
		exits, others := make(chan os.Signal, 1), make(chan os.Signal, 32)
		signal.Notify(exits, syscall.SIGCHLD)
		defer signal.Stop(exits)
		signal.Notify(others, appSignals...) // never stopped: a late SIGQUIT must not crash the agent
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

// Done is closed when the command has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// ExitCode waits for the command to exit. It returns the command's exit code, or 128 plus the signal that killed it.
func (p *Process) ExitCode() int {
	<-p.done
	return p.code
}

// Relay passes on a signal that this process has received, unless the command has received it too. It blocks while an earlier signal
// is being passed on.
func (p *Process) Relay(s syscall.Signal) {
	select {
	case p.relayed <- s:
	case <-p.done:
	}
}

// Terminate sends SIGTERM to the command. It blocks like Relay.
func (p *Process) Terminate() {
	select {
	case p.terminated <- struct{}{}:
	case <-p.done:
	}
}

// SignalCode is the exit code by which shells report that a signal ended a process.
func SignalCode(s syscall.Signal) int { return 128 + int(s) }

// supervise returns when the command has exited.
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

func (p *Process) relay(s syscall.Signal) {
	received := time.Now()
	if !p.job.recordSignal(s, received) {
		return
	}
	if s == syscall.SIGWINCH || s == syscall.SIGCONT { // they leave no trace on the witness, and a second one does no harm
		_ = syscall.Kill(p.pid, s)
		return
	}
	time.Sleep(broadcastDelay)
	// A command that has left the group did not get a signal to the group, whatever happened to the witness.
	if group, _ := syscall.Getpgid(p.pid); !p.witness.sawSignal(s, received) || group != syscall.Getpgrp() {
		_ = syscall.Kill(p.pid, s)
	}
}

// reap collects all children that have ended, and reports whether the command was among them. It also notes which have stopped.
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
			if status.Signaled() { // one that exits by itself would do so again
				p.witness.start()
			}
		}
	}
}

// recordStop records the signal that has stopped a child, or 0 if the child has continued.
func (p *Process) recordStop(pid int, s syscall.Signal) {
	switch {
	case pid == p.pid:
		p.job.stoppedBy = s
	case pid == p.witness.pid && s != 0:
		p.witness.recordStop(s)
	}
}

// stopSignal returns the signal that has stopped a process, or 0 if the status says something else.
func stopSignal(status syscall.WaitStatus) syscall.Signal {
	if status.Stopped() {
		return status.StopSignal()
	}
	return 0
}
