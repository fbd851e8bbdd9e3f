package client_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// Otherwise net/http would keep the connection open after Close, and read on in order to reuse it.
func TestSessionsAndSubscriptionsDoNotReuseTheirConnection(t *testing.T) {
	closes := make(chan bool, 2)
	c, ctx := serve(t, func(w http.ResponseWriter, r *http.Request) {
		closes <- r.Close
		fmt.Fprintln(w, `{"session":"s","subscribed":"news"}`)
	})
	session, err := c.Session(ctx)
	if err != nil {
		t.Fatal(err)
	}
	session.Close()
	expect.Equal(t, "the session asks to close its connection", <-closes, true)

	subscription, err := c.Subscribe(ctx, "news")
	if err != nil {
		t.Fatal(err)
	}
	subscription.Close()
	expect.Equal(t, "the subscription asks to close its connection", <-closes, true)
}
