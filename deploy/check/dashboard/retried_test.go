package dashboard

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
)

func TestARetriedDeadLetterOffersNoRetry(t *testing.T) {
	a := newAgent(t)
	a.batch("reports", `{"data":"x","key":"acme","id":"order-17"}`+"\n")
	a.post(a.takeReport()+"/reject", url.Values{"reason": {"no template"}})
	b := open(t, a, "light")
	b.visit(a.link())
	b.reads("#dead", "order-17")
	page := fmt.Sprint("/queues/reports/jobs/", b.firstSeq("queue=reports&state=dead"))
	b.show(a, page)
	b.reads(".timeline", "no template")
	b.click("button", "Retry")
	b.reads(".verdict", "First in its tenant's line")
	b.show(a, page)
	b.reads("body", "Its dead letter was retried")
	if shown := b.text("document.body.innerText"); strings.Contains(shown, "Retry") || strings.Contains(shown, "Payload…") {
		t.Errorf("the page still offers the dead letter:\n%s", shown)
	}
	b.clean(a)
}
