package socket

import (
	"fmt"
	"net"
	"testing"
	"testing/synctest"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func (r *rig) openPull(session string, number int) net.Conn {
	c := r.dial()
	r.t.Cleanup(func() { _ = c.Close() })
	fmt.Fprintf(c, "POST %s?wait=30s&session=%s HTTP/1.1\r\nHost: x\r\n%s: 16\r\n%s: %d\r\n\r\n", pullPath, session, api.HeaderSlots, api.HeaderPullNumber, number)
	return c
}

func TestFurtherPullsTakeNoOrdinaryConnection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(o *Options) { o.limits.connections, o.limits.spare, o.limits.spareOverflow = 3, 4, 5 })
		session, _, _ := r.openSession()
		var last net.Conn
		for number := range 11 {
			last = r.openPull(session, number+1)
			synctest.Wait()
		}
		expect.Equal(t, "the pull beyond all limits", status(last), 503)
		expect.Equal(t, "the served pulls, and the ordinary connections", fmt.Sprint(r.pulls, r.server.Connections()), "10 2")
		expect.Equal(t, "a publish", r.call("POST", ordersPath, "x").StatusCode, 201)
	})
}

func TestASettlementIsNeverRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(o *Options) { o.limits.connections, o.limits.spare = 2, 0 })
		r.add(message(1), message(2))
		jobs := lines(t, r.call("POST", pullPath+"?max=2", ""))
		session, _, _ := r.openSession()
		r.openPull(session, 1)
		synctest.Wait()
		wantError(t, r.call("POST", ordersPath, "x"), 503, api.CodeOverloaded)
		expect.Equal(t, "an ack", r.call("POST", "/v1/messages/"+jobs[0].Token+"/ack", "").StatusCode/100, 2)
		expect.Equal(t, "a list", r.call("POST", "/v1/settle", fmt.Sprintf(`[{"token":%q,"result":"ack"}]`, jobs[1].Token)).StatusCode, 200)
	})
}
