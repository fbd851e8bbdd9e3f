package client_test

import (
	"errors"
	"testing"

	"github.com/fairlead/fairlead/client"
)

func TestNewFromEnvironment(t *testing.T) {
	for address, want := range map[string]string{
		"/app/agent.sock":        "/app/agent.sock",
		"unix:///app/agent.sock": "/app/agent.sock",
		"":                       client.DefaultSocket,
	} {
		t.Setenv("TMPDIR", t.TempDir()) // hides any dev agent
		t.Setenv("FAIRLEAD_SOCKET", address)
		c, err := client.NewFromEnvironment()
		if err != nil {
			t.Fatalf("%q: %v", address, err)
		}
		if got := c.Socket(); got != want {
			t.Errorf("%q: the socket is %s, want %s", address, got, want)
		}
		c.Close()
	}
	t.Setenv("FAIRLEAD_SOCKET", "tcp://localhost:4222")
	if _, err := client.NewFromEnvironment(); !errors.Is(err, client.ErrNotSocket) {
		t.Errorf("a TCP address: got %v, want ErrNotSocket", err)
	}
}
