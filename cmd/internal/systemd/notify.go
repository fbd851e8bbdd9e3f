package systemd

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// sendTimeout is how long a notification may block if the service manager is not reading its socket.
	sendTimeout = time.Second
	// checkInterval is how often Watch checks a service that has no watchdog.
	checkInterval = 10 * time.Second
	// maxStatusBytes limits a status, because systemd drops a notification of more than 4096 bytes.
	maxStatusBytes = 2000
)

// Notifier sends notifications to the service manager. All methods of a nil Notifier do nothing. It is safe for
// concurrent use.
type Notifier struct {
	conn     *net.UnixConn
	watchdog time.Duration
	text     atomic.Value // the latest status of Ready or Stopping, as a string
}

// New connects to the socket in NOTIFY_SOCKET, and reads the environment through lookup. It returns a nil Notifier and
// no error if that variable is not set. Call Close when done.
func New(lookup func(name string) (string, bool)) (*Notifier, error) {
	path, _ := lookup("NOTIFY_SOCKET")
	switch {
	case path == "":
		return nil, nil
	case path[0] != '/' && path[0] != '@':
		return nil, fmt.Errorf("systemd: NOTIFY_SOCKET is %q: only Unix sockets are supported", path)
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"}) // Go treats a leading @ as an abstract socket
	if err != nil {
		return nil, fmt.Errorf("systemd: NOTIFY_SOCKET: %w", err)
	}
	return &Notifier{conn: conn, watchdog: watchdogTimeout(lookup)}, nil
}

// watchdogTimeout returns the time within which the service manager expects each keep-alive, from WATCHDOG_USEC. It
// returns 0 if the watchdog is not enabled for this process, or if the value is invalid or above 24 hours.
func watchdogTimeout(lookup func(name string) (string, bool)) time.Duration {
	if pid, ok := lookup("WATCHDOG_PID"); ok && pid != strconv.Itoa(os.Getpid()) {
		return 0 // the watchdog is meant for another process
	}
	text, _ := lookup("WATCHDOG_USEC")
	n, err := strconv.ParseInt(text, 10, 63)
	if err != nil || n <= 0 || n > int64(24*time.Hour/time.Microsecond) {
		return 0
	}
	return time.Duration(n) * time.Microsecond
}

// Close closes the connection to the service manager.
func (n *Notifier) Close() {
	if n != nil {
		_ = n.conn.Close()
	}
}

func (n *Notifier) send(lines ...string) {
	if n == nil {
		return
	}
	_ = n.conn.SetWriteDeadline(time.Now().Add(sendTimeout))
	_, _ = n.conn.Write([]byte(strings.Join(lines, "\n")))
}

// statusLine returns a STATUS= line for text. It collapses whitespace, so that a newline in text cannot start another
// notification, and shortens a long text.
func statusLine(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	if len(text) > maxStatusBytes {
		text = text[:maxStatusBytes] + "…"
	}
	return "STATUS=" + strings.ToValidUTF8(text, "")
}

// sendStatus sends lines together with a new status, which it keeps for Watch.
func (n *Notifier) sendStatus(text string, lines ...string) {
	if n != nil {
		n.text.Store(text)
		n.send(append(lines, statusLine(text))...)
	}
}

// Ready tells the service manager that the service has started or has finished a reload. text is the status to display.
func (n *Notifier) Ready(text string) { n.sendStatus(text, "READY=1") }

// Reloading tells the service manager that the service is reloading its configuration. Call Ready when the reload is
// over.
func (n *Notifier) Reloading() {
	var now unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) != nil {
		return
	}
	n.send("RELOADING=1", "MONOTONIC_USEC="+strconv.FormatInt(now.Nano()/int64(time.Microsecond), 10))
}

// Stopping tells the service manager that the service is shutting down, and extends its stop timeout to within. text is
// the status to display.
func (n *Notifier) Stopping(text string, within time.Duration) {
	n.sendStatus(text, "STOPPING=1", "EXTEND_TIMEOUT_USEC="+strconv.FormatInt(within.Microseconds(), 10))
}

// Watch calls check until ctx ends: three times in each watchdog period, or every checkInterval without a watchdog. A
// call may take until the next is due. If the service is alive, Watch sends a watchdog keep-alive, and adds the
// service's warnings to the displayed status.
func (n *Notifier) Watch(ctx context.Context, check func(context.Context) (warnings []string, alive bool)) {
	if n == nil {
		return
	}
	interval := cmp.Or(n.watchdog/3, checkInterval)
	every := time.NewTicker(interval)
	defer every.Stop()
	for warned := false; ; {
		asked, cancel := context.WithTimeout(ctx, interval)
		warnings, alive := check(asked)
		cancel()
		if alive && n.watchdog > 0 {
			n.send("WATCHDOG=1") // on its own, so that it arrives even if the manager refuses the status
		}
		if alive && (warned || len(warnings) > 0) {
			text, _ := n.text.Load().(string)
			n.send(statusLine(strings.Join(append([]string{text}, warnings...), "; WARNING: ")))
			warned = len(warnings) > 0
		}
		select {
		case <-every.C:
		case <-ctx.Done():
			return
		}
	}
}
