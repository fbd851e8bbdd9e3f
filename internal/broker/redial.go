package broker

import (
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// redial opens a new connection whenever nats.go has closed the current one permanently. It runs until the client is
// closed.
func (c *Client) redial(dial func() (*nats.Conn, error)) {
	for {
		select {
		case <-c.connClosed:
		case <-c.life.Done():
			return
		}
		err := c.wire.NC.Current().LastError()
		for try := 0; c.wire.NC.Current().IsClosed(); try++ {
			c.setErr(err)
			c.throttled.Warn("the connection to NATS was closed; opening a new one", "error", err)
			select {
			case <-time.After(wire.ReconnectDelay(try)):
			case <-c.life.Done():
				return
			}
			err = c.replaceConnection(dial)
		}
	}
}

// replaceConnection dials a new connection, and makes it the client's current one.
func (c *Client) replaceConnection(dial func() (*nats.Conn, error)) error {
	c.replaceMu.Lock()
	defer c.replaceMu.Unlock()
	nc, err := dial()
	if err != nil {
		return err
	}
	if err = c.wire.NC.Replace(nc); err != nil {
		nc.Close()
	}
	return err
}

// isCurrent reports whether nc is the client's current connection. It blocks while the connection is being replaced, so
// that a new connection's callbacks do not run before it is installed.
func (c *Client) isCurrent(nc *nats.Conn) bool {
	c.replaceMu.Lock()
	defer c.replaceMu.Unlock()
	return c.wire.NC.Current() == nc
}
