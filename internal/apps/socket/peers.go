package socket

import (
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

// AllowList lists the user ids and primary group ids that may connect. They are compared with the ids that the kernel
// recorded for the client when it connected. The zero value allows every client.
type AllowList struct{ UIDs, GIDs []uint32 }

// peer identifies the client process at the other end of a connection.
type peer struct {
	uid, gid uint32
	err      error // set if the ids could not be read
}

// check returns an error if p may not connect. A peer whose credentials could not be read matches no entry of the list.
func (l *AllowList) check(p peer) *api.Error {
	return l.checkSetting(p, "listen.allow_uids or listen.allow_gids")
}

// checkSetting returns a forbidden error unless the list is empty or contains p's user or group. setting is the list's
// name in the configuration, for the error message.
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

// authorize returns an error if the allow list l rejects the request's client. Allow lists do not apply on the admin
// socket. setting is the list's name in the configuration, for the error message.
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

// authorizePeek returns an error if the client may not see the payloads of the request's queue. That requires
// permission to pull from the queue.
func (x *exchange) authorizePeek() error { return x.authorizeRead(x.queue.Name) }

// authorizeRead returns an error unless the client may pull from at least one configured capsule that contains the
// queue. It returns nil if no capsule contains the queue.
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
