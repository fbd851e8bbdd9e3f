package socket

import (
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

// AllowList says which peers may connect, by the user and primary group ids that the kernel tells of a connection's
// other end, as of the time of connect. The zero value allows everybody.
type AllowList struct{ UIDs, GIDs []uint32 }

// peer is the other end of a connection.
type peer struct {
	uid, gid uint32
	err      error // nothing is known of it
}

// check returns why a peer may not connect, or nil. A peer whose credentials could not be read is on no list.
func (l *AllowList) check(p peer) *api.Error {
	return l.checkSetting(p, "listen.allow_uids or listen.allow_gids")
}

// checkSetting returns why a peer is not allowed by the list of this setting, or nil.
func (l *AllowList) checkSetting(p peer, setting string) *api.Error {
	switch {
	case len(l.UIDs) == 0 && len(l.GIDs) == 0:
		return nil
	case p.err != nil:
		return &api.Error{Code: api.CodeForbidden, Message: "the credentials of this connection could not be read: " + p.err.Error()}
	case slices.Contains(l.UIDs, p.uid), slices.Contains(l.GIDs, p.gid):
		return nil
	}
	return &api.Error{Code: api.CodeForbidden, Message: fmt.Sprintf("user %d with group %d is not allowed: add the user or the group to %s", p.uid, p.gid, setting)}
}

// authorize refuses a request whose peer is not on a list. Lists do not apply to operators.
func (x *exchange) authorize(l AllowList, setting string) error {
	if refusal := l.checkSetting(x.conn().peer, setting); refusal != nil && x.Face == App {
		return refusal
	}
	return nil
}

func (x *exchange) authorizePublish() error {
	return x.authorize(x.Publishers, "listen.publish_uids or listen.publish_gids")
}

func (x *exchange) authorizePull(c *config.Capsule) error {
	return x.authorize(AllowList{c.AllowUIDs, c.AllowGIDs}, "allow_uids or allow_gids of capsule "+c.Name)
}

// authorizePeek refuses to show the queue's payloads to a peer that could not pull them from any capsule.
func (x *exchange) authorizePeek() error { return x.authorizeRead(x.queue.Name) }

// authorizeRead refuses a peer that may pull from no capsule of the file that has a queue.
func (x *exchange) authorizeRead(queue string) (refusal error) {
	for _, c := range x.Agent.Capsules() {
		if !slices.Contains(c.Queues, queue) {
			continue
		}
		if refusal = x.authorizePull(&c); refusal == nil {
			break
		}
	}
	return refusal
}
