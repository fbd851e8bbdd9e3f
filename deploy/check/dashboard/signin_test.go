package dashboard

import (
	"fmt"
	"strings"
	"testing"
)

// asksToSignIn checks that the page says how to get in, and shows nothing of the tenant acme.
func (b *browser) asksToSignIn() {
	b.t.Helper()
	b.reads("#link", "not signed in")
	b.reads("#view", "fairlead dashboard")
	if page := b.text("document.documentElement.outerHTML"); strings.Contains(page, "acme") || strings.Contains(page, "orders") {
		b.t.Errorf("the page has the agent's data:\n%s", page)
	}
}

func TestByDefaultTheDashboardNeedsTheLink(t *testing.T) {
	a := startAgentWith(t, "orders-7f9c", fmt.Sprintf("{embedded: {store_dir: %q}}", t.TempDir()), "dashboard: {}\n"+queues)
	a.publish("orders", "acme", 1, 3)
	b := open(t, a, "light")
	b.visit("http://" + a.address + "/queues/orders")
	b.asksToSignIn()
	if *screenshots != "" {
		b.shoot("sign-in.png")
	}

	b.visit(a.link())
	b.reads("#user", "Operator")
	b.show(a, "/queues/orders")
	b.reads("#view", "acme")

	a.stop() // that ends the session
	a.start()
	b.asksToSignIn()
}
