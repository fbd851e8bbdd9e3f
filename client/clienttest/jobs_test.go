package clienttest_test

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

func TestAListSelectsAFrameworksRetries(t *testing.T) {
	c := client.New(clienttest.New(t).Socket)
	defer c.Close()
	for id, headers := range map[string]map[string]string{"planned": nil, "retry": {api.RetryHeader: "1"}} {
		if _, err := c.Publish(t.Context(), "default", client.Message{ID: id, Delay: time.Hour, Headers: headers}); err != nil {
			t.Fatal(err)
		}
	}
	list, err := c.Jobs(t.Context(), "default", api.JobQuery{Retries: true})
	if err != nil || len(list.Jobs) != 1 || list.Jobs[0].ID != "retry" || !list.Jobs[0].Retry {
		t.Errorf("the retries are %+v, %v", list, err)
	}
}
