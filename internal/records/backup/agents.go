package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/group"
)

// checkNoAgents returns an error if an agent is running. An existing heartbeat in the bucket proves nothing, because a
// crashed agent leaves its last one behind. So the check watches for a new heartbeat, and succeeds if none arrives
// before all existing ones are stale.
func (in *Installation) checkNoAgents(ctx context.Context, bucket stream) error {
	var wait time.Duration
	for next, began := uint64(1), time.Now(); ; {
		var m *wire.Stored
		look := wire.Look{Seq: next, Filter: "$KV." + in.names.Bucket() + "." + group.HeartbeatKeys}
		err := retry(ctx, func() (err error) {
			m, err = in.wire.Read(ctx, bucket.name, look)
			return err
		})
		switch {
		case err != nil:
			return fmt.Errorf("the check for running agents failed: %w", err)
		case m == nil && time.Since(began) >= wait:
			return nil
		case m == nil:
			if in.isReportDue() {
				in.report("waiting to see whether the agents have stopped")
			}
			if err := sleep(ctx, retryDelay); err != nil {
				return err
			}
			continue
		}
		if next = m.Seq + 1; len(m.Data) == 0 { // the agent has stopped
			continue
		}
		agent, interval := group.Beating(m.Data)
		if m.Seq > bucket.State.LastSeq {
			return fmt.Errorf("agent %q is running: stop all agents before you restore", agent)
		}
		wait = max(wait, max(in.config.Coordination.StaleAfter, 2*interval)-bucket.Now.Sub(m.Time))
	}
}
