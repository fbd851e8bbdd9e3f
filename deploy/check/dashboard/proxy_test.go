package dashboard

import (
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
)

const proxySecret = "0123456789abcdef0123456789abcdef"

const nginxConfig = `daemon off; master_process off; pid nginx.pid; events {}
http {
	access_log off;
	client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
	server { listen %s; location / { return 404; } %s }
}`

// startNginx runs the manual's nginx example at address, in front of an agent. It knows the users vera and olga.
func startNginx(t *testing.T, address string, a *agent) {
	t.Helper()
	t.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin")
	if _, err := exec.LookPath("nginx"); err != nil && os.Getenv("CI") != "true" {
		t.Skip("there is no nginx on this machine; .ci/browser installs it")
	}
	page, err := os.ReadFile("../../../docs/dashboard-proxy.md")
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(page), "```nginx")
	example, _, _ = strings.Cut(example, "```")
	dir := t.TempDir()
	example = strings.NewReplacer("/etc/nginx", dir, "127.0.0.1:9465", a.address, "YOUR_SECRET", proxySecret).Replace(example)
	for name, text := range map[string]string{"nginx.conf": fmt.Sprintf(nginxConfig, address, example), "fairlead.htpasswd": "vera:{PLAIN}pw\nolga:{PLAIN}pw\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	nginx := exec.Command("nginx", "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	nginx.Stderr = t.Output()
	if err := nginx.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = nginx.Process.Kill()
		_ = nginx.Wait()
	})
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		c, err := net.Dial("tcp", address)
		if err == nil {
			c.Close()
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("nginx does not listen: %v", err)
		}
	}
}

// signInAs sends a user's password with every request. Each request also claims to be from the operator olga.
func (b *browser) signInAs(user string) {
	b.t.Helper()
	headers := network.Headers{"Authorization": "Basic " + b.text("btoa('"+user+":pw')"), "X-Forwarded-User": "olga"}
	if _, err := chromedp.Call(b.ctx, network.SetExtraHTTPHeaders, network.SetExtraHTTPHeadersParams{Headers: headers}); err != nil {
		b.t.Fatal(err)
	}
}

// cannotAct checks that the page offers no action, and that the agent refuses a pause and a payload.
func (b *browser) cannotAct() {
	b.t.Helper()
	if evaluate[bool](b, `[...document.querySelectorAll('.act')].some((n) => n.checkVisibility())`) {
		b.t.Error("the page offers an action")
	}
	for path, method := range map[string]string{"pause": "POST", "dead/1": "GET"} {
		if status := evaluate[int](b, fmt.Sprintf(`fetch('/fairlead/v1/queues/reports/%s', {method: %q}).then((r) => r.status)`, path, method)); status != 403 {
			b.t.Errorf("%s %s: %d", method, path, status)
		}
	}
}

// checkBehindProxy checks that all links keep the prefix, and that the page fits a phone and a desktop.
func (b *browser) checkBehindProxy(name string) {
	b.t.Helper()
	if link := b.text(`document.querySelector('a[href^="/"]:not([href^="/fairlead/"])')?.href ?? ''`); link != "" {
		b.t.Errorf("%s links to %s", name, link)
	}
	for _, width := range []int64{390, 1320} {
		b.resize(width)
		b.until("a page that fits", `document.documentElement.scrollWidth <= innerWidth`)
		if *screenshots != "" {
			b.shoot(fmt.Sprintf("proxy-%s-%d.png", name, width))
		}
	}
}

func TestBehindNginx(t *testing.T) {
	address := freeAddress(t)
	root := "http://" + address + "/fairlead/"
	settings := fmt.Sprintf("dashboard: {url: %q, user_header: X-Forwarded-User, proxy_secret: %s, operators: [olga]}\n", root, proxySecret)
	a := startAgentWith(t, "orders-7f9c", fmt.Sprintf("{embedded: {sync_interval: 2m, store_dir: %q}}", t.TempDir()), settings+queues)
	startNginx(t, address, a)
	a.batch("reports", `{"data":"the payload","key":"acme/eu","id":"order-17","kind":"mail/send"}`+"\n")
	a.post(a.takeReport()+"/reject", url.Values{"reason": {"no template"}})

	// Without the proxy, the user header has no effect.
	b := open(t, a, "light")
	b.signInAs("vera")
	b.visit("http://" + a.address + "/")
	b.reads("#link", "not signed in")
	b.cannotAct()

	b.visit(root + "queues/reports/dead")
	b.reads("#user", "Viewer: vera")
	b.reads("#groups", "no template")
	b.reads("#letters", "no template")
	b.checkBehindProxy("viewer")
	b.click("#letters a", "order-17")
	b.reads(".timeline", "no template")
	b.cannotAct()

	b = open(t, a, "light")
	b.signInAs("olga")
	b.visit(root + "agent")
	b.reads("#user", "Operator: olga")
	b.checkBehindProxy("agent")
	b.search("order-17")
	b.click("a", "acme/eu")
	b.click("button", "Change…")
	b.press("Pause")
	b.reads(".notice", "ago by olga.")
	b.press("Close")
	b.click(".trail a", "reports")
	b.click("button", "Pause the queue…")
	b.text(`document.getElementById('reason').value = 'templates are <b>broken</b> & missing'`)
	b.checkBehindProxy("dialog")
	b.press("Pause")
	b.reads(".notice", "by olga: templates are <b>broken</b> & missing")
	b.press("Close")
	b.click("#kinds button", "Pause…")
	b.press("Pause")
	b.reads("main", "The kind mail/send was paused")
	b.press("Close")
	b.checkBehindProxy("paused")
	b.click("a", "Dead letters")
	b.click("button", "Open")
	b.reads("dialog", "the payload")
	direct := func(problem string) bool { return strings.Contains(problem, a.address+"/fairlead/overview") } // open begins without the proxy
	if problems := slices.DeleteFunc(b.complaints(), direct); len(problems) > 0 {
		t.Errorf("the browser complains: %q", problems)
	}

	// A reload removes the operator.
	file := filepath.Join(a.dir, "f.yaml")
	text, _ := os.ReadFile(file)
	if err := os.WriteFile(file, []byte(strings.Replace(string(text), "[olga]", "[]", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	_ = a.process.Process.Signal(syscall.SIGHUP)
	b.reads("#user", "Viewer: olga")
	b.cannotAct()
}
