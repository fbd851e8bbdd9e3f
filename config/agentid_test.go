package config

import (
	"regexp"
	"strings"
	"testing"
)

func TestEveryPodNameGivesAnIDOfItsOwn(t *testing.T) {
	token := regexp.MustCompile(`^[A-Za-z0-9_-]{1,128}$`)
	long := strings.Repeat("a.b-", 63)
	seen := map[string]bool{}
	for _, pod := range []string{"orders-v2-0", "orders.v2-0", "orders-v2.0", strings.Repeat("a", 128), long + "0", long + "1"} {
		c, _, err := Parse("f.yaml", []byte("agent:\n  id: ${POD_NAME}\n"+minimal), func(string) (string, bool) { return pod, true })
		if err != nil {
			t.Fatal(err)
		}
		id := c.Agent.ID
		if !token.MatchString(id) || seen[id] {
			t.Errorf("pod %s gets the id %s, which is invalid or taken", pod, id)
		}
		if token.MatchString(pod) && id != pod {
			t.Errorf("the valid id %s became %s", pod, id)
		}
		seen[id] = true
	}
}
