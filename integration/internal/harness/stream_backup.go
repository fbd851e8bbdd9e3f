package harness

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go"
)

// A StreamCopy is a backup of one stream, as "nats stream backup" makes it.
type StreamCopy struct {
	Name   string
	Header []byte
	Chunks [][]byte
}

// A StreamOperator changes streams directly through the JetStream API, as an operator does with the nats command.
type StreamOperator struct {
	T    *testing.T
	Conn *nats.Conn
}

// Request sends a request and returns the fields of the response. It fails the test if JetStream returns an error. It
// retries while there are no responders: in a cluster, a server can name a subject, such as the one for the chunks of a
// restore, before its subscription has reached the connected server.
func (o StreamOperator) Request(subject string, body []byte) map[string]json.RawMessage {
	o.T.Helper()
	var m *nats.Msg
	var err error
	Eventually(o.T, "a server receives "+subject, Timeout, func() bool {
		m, err = o.Conn.Request(subject, body, Timeout)
		return !errors.Is(err, nats.ErrNoResponders)
	})
	if err != nil {
		o.T.Fatalf("%s: %v", subject, err)
	}
	var answer map[string]json.RawMessage
	if len(m.Data) > 0 && (json.Unmarshal(m.Data, &answer) != nil || answer["error"] != nil) {
		o.T.Fatalf("%s: %s", subject, m.Data)
	}
	return answer
}

// Backup takes a backup of the named stream, without its consumers.
func (o StreamOperator) Backup(name string) StreamCopy {
	o.T.Helper()
	sub, err := o.Conn.SubscribeSync(o.Conn.NewInbox())
	if err != nil {
		o.T.Fatal(err)
	}
	answer := o.Request("$JS.API.STREAM.SNAPSHOT."+name, fmt.Appendf(nil, `{"deliver_subject":%q,"no_consumers":true}`, sub.Subject))
	c := StreamCopy{Name: name, Header: fmt.Appendf(nil, `{"config":%s,"state":%s}`, answer["config"], answer["state"])}
	for {
		m, err := sub.NextMsg(Timeout)
		if err != nil {
			o.T.Fatal(err)
		}
		c.Chunks = append(c.Chunks, m.Data) // an empty one ends a backup, and a restore
		if len(m.Data) == 0 {
			return c
		}
		_ = m.Respond(nil) // not every chunk asks for an answer
	}
}

// Restore deletes the stream and restores it from c.
func (o StreamOperator) Restore(c StreamCopy) {
	o.T.Helper()
	o.Request("$JS.API.STREAM.DELETE."+c.Name, nil)
	var subject string
	if err := json.Unmarshal(o.Request("$JS.API.STREAM.RESTORE."+c.Name, c.Header)["deliver_subject"], &subject); err != nil {
		o.T.Fatal(err)
	}
	for _, chunk := range c.Chunks {
		o.Request(subject, chunk)
	}
}

// Save writes the backup into a new folder, in the format of the nats command, and returns the folder.
func (c StreamCopy) Save(t *testing.T) string {
	t.Helper()
	dir := TempDir(t)
	for name, content := range map[string][]byte{"backup.json": c.Header, "stream.arc.s2": bytes.Join(c.Chunks, nil)} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// BackupAround is like Backup, but calls meanwhile after the first chunk has arrived. The server sends only a few more
// chunks until meanwhile returns.
func (o StreamOperator) BackupAround(name string, meanwhile func()) StreamCopy {
	o.T.Helper()
	sub, err := o.Conn.SubscribeSync(o.Conn.NewInbox())
	if err != nil {
		o.T.Fatal(err)
	}
	answer := o.Request("$JS.API.STREAM.SNAPSHOT."+name, fmt.Appendf(nil, `{"deliver_subject":%q,"no_consumers":true,"window_size":262144}`, sub.Subject))
	c := StreamCopy{Name: name, Header: fmt.Appendf(nil, `{"config":%s,"state":%s}`, answer["config"], answer["state"])}
	for {
		m, err := sub.NextMsg(Timeout)
		if err != nil {
			o.T.Fatal(err)
		}
		if c.Chunks = append(c.Chunks, m.Data); len(m.Data) == 0 {
			return c
		}
		if len(c.Chunks) == 1 {
			meanwhile()
		}
		_ = m.Respond(nil) // not every chunk asks for an answer
	}
}
