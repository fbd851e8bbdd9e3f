package clienttest_test

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

func TestABatchKeepsContentAndDelays(t *testing.T) {
	c := client.New(clienttest.New(t).Socket)
	defer c.Close()
	const lines = `{"data_base64":"/wA=","content_type":"image/png","headers":{"X-Region":"eu"}}
{"data":"later","delay":"1h"}`
	if err := c.PublishBatch(t.Context(), "default", strings.NewReader(lines), func(client.BatchLine) error { return nil }); err != nil {
		t.Fatal(err)
	}
	got, err := c.Pull(t.Context(), client.PullRequest{Capsule: "default"})
	if err != nil || len(got.Deliveries) != 1 {
		t.Fatalf("pulled %+v, %v", got, err)
	}
	if d := got.Deliveries[0]; string(d.Payload()) != "\xff\x00" || d.ContentType != "image/png" || d.Headers["x-region"] != "eu" {
		t.Errorf("the first job arrived with %+v", d.Content)
	}
	if list, err := c.Jobs(t.Context(), "default", api.JobQuery{State: api.JobDelayed}); err != nil || len(list.Jobs) != 1 {
		t.Errorf("the delayed jobs are %+v, %v", list, err)
	}
}
