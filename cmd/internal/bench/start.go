package bench

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"
)

const (
	restarts      = 5
	probeInterval = time.Millisecond
)

// measureStarts measures how long an agent takes to become ready. The first start creates the streams, so it is
// reported separately as first-ns. The percentiles and ratios cover only the restarts.
func (b *bench) measureStarts(ctx context.Context, c Case) (r Result, err error) {
	err = b.withSetups(ctx, c, func(setups []agentSetup) (err error) {
		all := make([]time.Duration, 1+restarts)
		for i := range all {
			if all[i], err = b.timeStart(ctx, c, setups[0]); err != nil {
				return err
			}
		}
		r = b.recordLatencies(c, all[1:])
		r.Values = append(r.Values, Value{float64(all[0]), "first-ns"})
		return nil
	})
	return r, err
}

// timeStart starts an agent, and returns how long it took to become ready. It then stops the agent. It polls /readyz,
// because after a few seconds the socket answers even if the queues are not set up.
func (b *bench) timeStart(ctx context.Context, c Case, a agentSetup) (time.Duration, error) {
	ports, release, err := reservePorts(1)
	if err != nil {
		return 0, err
	}
	release()
	a.probes = "127.0.0.1:" + ports[0]
	began := time.Now()
	stop, err := b.startAgent(c, a)
	if err != nil {
		return 0, err
	}
	defer stop()
	err = awaitReady(ctx, a.probes)
	return time.Since(began), err
}

// awaitReady polls /readyz at address until the agent reports that it is ready. It gives up after stallTimeout.
func awaitReady(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/readyz", http.NoBody)
	if err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	var transport http.Transport
	defer transport.CloseIdleConnections()
	reason := "it does not answer"
	for ; ctx.Err() == nil; time.Sleep(probeInterval) {
		response, err := transport.RoundTrip(request)
		if err != nil {
			continue
		}
		body, _ := io.ReadAll(response.Body) // the body is only used in the error message
		_ = response.Body.Close()
		if response.StatusCode == http.StatusOK {
			return nil
		}
		reason = fmt.Sprintf("it answers %q", body)
	}
	return fmt.Errorf("bench: the agent did not become ready: %s: %w", reason, ctx.Err())
}
