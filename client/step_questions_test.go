package client_test

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/client"
)

func TestStepsBesideAnOpenWaitDoNotEachReadTheList(t *testing.T) {
	var reads atomic.Int64
	asked := make(chan struct{})
	c, ctx, _ := stepMock(t, func(method string, n int) reply {
		if method == "GET" {
			reads.Add(1)
		} else if method == "POST" && n == 1 {
			close(asked)
		}
		return reply{}
	})
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var got string
	err := c.Work(ctx, "default", 1, func(ctx context.Context, m *client.Message) error {
		defer stop()
		cancelled := make(chan bool, 1)
		go func() {
			value, _, _ := client.WaitFor[bool](ctx, m, "cancel", time.Hour)
			cancelled <- value
		}()
		<-asked
		for page := range 60 {
			if _, err := client.Step(ctx, m, strconv.Itoa(page), func(ctx context.Context) (_ int, err error) {
				if page == 59 {
					_, err = c.Signal(ctx, "default", client.JobRef{Seq: m.Seq}, "cancel", true)
				}
				return page, err
			}); err != nil {
				return err
			}
		}
		got = fmt.Sprint(reads.Load(), <-cancelled)
		return nil
	})
	// The run reads at its start, after each of the first ten steps, and once the signal has come.
	if err != nil || got != "12 true" {
		t.Errorf("reads and signal: %s (%v)", got, err)
	}
}
