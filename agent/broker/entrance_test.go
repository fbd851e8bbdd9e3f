package broker

import (
	"testing"
	"testing/synctest"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/leader"
)

func TestAnUnansweredRequestForRoomEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := entrance{c: &Client{Room: func(string, leader.Room, func(*leader.Answer)) {}}}
		if a := e.askForRoom(&newcomer{full: &wire.FullError{Reason: wire.FullMessages}}, 1); a != nil {
			t.Errorf("got the answer %+v, want none", a)
		}
	})
}
