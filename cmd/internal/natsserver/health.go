package natsserver

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// CheckHealth returns an error unless the NATS server whose monitoring port is at address (HOST:PORT) says that it is
// healthy. It blocks until the server has answered, or ctx ends.
func CheckHealth(ctx context.Context, address string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/healthz", nil)
	if err != nil {
		return err
	}
	direct := &http.Transport{DisableKeepAlives: true} // a container may have a proxy for other traffic
	answer, err := direct.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("NATS does not answer at %s: %w", address, err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		reason, _ := io.ReadAll(io.LimitReader(answer.Body, 1024)) // the status says enough
		return fmt.Errorf("NATS is not healthy: %s %s", answer.Status, strings.TrimSpace(string(reason)))
	}
	return nil
}
