//go:build long

package recovery

import (
	"fmt"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

// keyOrder watches apps that work on ordered keys.
type keyOrder struct {
	mu      sync.Mutex
	running map[string]string   // by key: what an app works on
	failed  map[string]string   // by key: what failed and is not done
	fails   map[string]int      // by payload: how often it is to fail yet
	done    map[string][]string // by key
	total   int
	wrong   []string
	tries   map[string][]int // by payload: the attempts
}

func (o *keyOrder) begin(d *api.Delivery) {
	o.mu.Lock()
	defer o.mu.Unlock()
	name := string(d.Payload())
	if other := o.running[d.Key]; other != "" {
		o.wrong = append(o.wrong, fmt.Sprintf("%s begins while %s is worked on", name, other))
	}
	if other := o.failed[d.Key]; other != "" && other != name {
		o.wrong = append(o.wrong, fmt.Sprintf("%s overtakes %s, which failed", name, other))
	}
	o.running[d.Key] = name
	o.tries[name] = append(o.tries[name], d.Attempt)
}

// end decides what becomes of a delivery.
func (o *keyOrder) end(d *api.Delivery) api.Settlement {
	o.mu.Lock()
	defer o.mu.Unlock()
	name := string(d.Payload())
	delete(o.running, d.Key)
	if o.fails[name] > 0 {
		o.fails[name]--
		o.failed[d.Key] = name
		return api.Settlement{Token: d.Token, Result: api.Nack, Delay: "300ms"}
	}
	delete(o.failed, d.Key)
	o.done[d.Key] = append(o.done[d.Key], name)
	o.total++
	return api.Settlement{Token: d.Token, Result: api.Ack}
}

func (o *keyOrder) finished() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.total
}

// check fails unless each key was done in its order, one message at a time.
func (o *keyOrder) check(t *testing.T, keys int) {
	t.Helper()
	for _, w := range o.wrong {
		t.Error(w)
	}
	for k := range keys {
		for i, name := range o.done[fmt.Sprint("k", k)] {
			if want := fmt.Sprintf("k%d-%d", k, i); name != want {
				t.Fatalf("key %d: %v", k, o.done[fmt.Sprint("k", k)])
			}
		}
	}
}
