package tracker

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

func TestInputsStayWithinTheirMemory(t *testing.T) {
	const limit, fit = 3 << 20, 4 // in base64, each takes 4 MiB
	data := make([]byte, limit)
	var running runningInputs
	reads := inputReads{limit: limit}
	for seq := uint64(1); seq <= fit+1; seq++ {
		running.hold(&queue.Message{Seq: seq, Content: &nats.Msg{Data: data}}, limit)
		e := history.Entry{State: api.JobDone, NeedsInput: true}
		reads.fill(&e, &wire.Stored{Data: data})
		if held, omitted := running.of(seq, limit) != nil, e.Input.Omitted; held != (seq <= fit) || (omitted == history.NoMemory) != (seq > fit) {
			t.Errorf("job %d: held is %v, and the reason after a read is %q", seq, held, omitted)
		}
	}
	for seq := range uint64(fit + 2) {
		running.forget(seq)
	}
	if running.size != 0 {
		t.Errorf("%d bytes are still counted", running.size)
	}
}
