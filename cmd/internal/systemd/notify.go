package systemd

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// sendTimeout is how long a notification may block if the service manager is not reading its socket.
const sendTimeout = time.Second

// Notifier sends notifications to the service manager. All methods of a nil Notifier do nothing. It is safe for
// concurrent use.
type Notifier struct {
	conn     *net.UnixConn
	watchdog time.Duration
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
// notification.
func statusLine(text string) string { return "STATUS=" + strings.Join(strings.Fields(text), " ") }

// Ready tells the service manager that the service has started or has finished a reload. text is the status to display.
func (n *Notifier) Ready(text string) { n.send("READY=1", statusLine(text)) }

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
	n.send("STOPPING=1", "EXTEND_TIMEOUT_USEC="+strconv.FormatInt(within.Microseconds(), 10), statusLine(text))
}

// Watch sends watchdog keep-alives until ctx ends. Before each one it calls alive, with a timeout of a third of the
// watchdog period, and skips the keep-alive if alive returns false. Watch returns at once if the watchdog is not
// enabled.
func (n *Notifier) Watch(ctx context.Context, alive func(context.Context) bool) {
	if n == nil || n.watchdog == 0 {
		return
	}
	every := time.NewTicker(n.watchdog / 3)
	defer every.Stop()
	for {
		asked, cancel := context.WithTimeout(ctx, n.watchdog/3)
		if alive(asked) {
			n.send("WATCHDOG=1")
		}
		cancel()
		select {
		case <-every.C:
		case <-ctx.Done():
			return
		}
	}
}
