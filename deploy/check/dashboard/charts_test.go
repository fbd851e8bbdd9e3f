package dashboard

import "testing"

// drawn gives the page these readings of a queue and this history, and returns a chart's times and series. Times are in
// seconds. The expression chart can use the module trends, and the last reading as queue.
func (b *browser) drawn(readings, history, chart string) string {
	b.t.Helper()
	return b.text(`(async () => {
		const base = document.querySelector('script[type=module]').src;
		const [trends, data] = await Promise.all(['trends.js', 'data.js'].map((name) => import(new URL(name, base))));
		const name = crypto.randomUUID(), time = (seconds) => new Date(seconds * 1000).toISOString();
		const seen = ` + readings + `.map((one) => ({ name, as_of: time(one.at), window_seconds: 5, levels: [], tenants: [], tenants_active: 1, ...one }));
		for (const queue of seen) trends.remember({ queues: [queue] });
		const history = ` + history + `.map((moment) => ({ ...moment, at: time(moment.at) }));
		const realFetch = fetch;
		window.fetch = (url, options) => (url === '/history' ? Promise.resolve(Response.json({ [name]: history })) : realFetch(url, options));
		data.forget();
		while (data.lastHour(name).length < history.length) await new Promise(setTimeout);
		window.fetch = realFetch;
		const queue = seen.at(-1), { times, series } = ` + chart + `.querySelector('time-chart').spec;
		return [times.join(' '), ...series.map((one) => one.label + ' ' + one.values.map(String).join(' '))].join('; ');
	})()`)
}

func TestWhatTheChartsDraw(t *testing.T) {
	a := newAgent(t)
	b := open(t, a, "light")
	b.reads("#queues", "orders")
	const (
		flood    = `{ key: 'flood', work: { time_share: 0.25 } }`
		both     = `{ at: 1, work: { time_share: 1 }, tenants: [` + flood + `, { key: 'premium', work: { time_share: 0.75 } }] }`
		oneIdle  = `{ at: 2, work: { time_share: 1 }, tenants: [` + flood + `], unlisted_time_shares: { premium: 0.75 } }`
		shares   = `trends.shareChart(queue)`
		readings = `[{ at: 70, window_seconds: 0, delivered_per_second: 0 }, { at: 80, delivered_per_second: 8 }, { at: 95, delivered_per_second: 9 }]`
		history  = `[30, 60, 90].map((at) => ({ at, delivered_per_second: at / 30 }))`
	)
	for _, c := range []struct{ name, readings, history, chart, want string }{
		{"a tenant that has become idle", "[" + both + "," + oneIdle + "]", "[]", shares, "1 2; premium 0.75 0.75; flood 0.25 0.25"},
		{"a tenant that was idle at first", "[" + oneIdle + "]", "[]", shares, "2; flood 0.25; premium 0.75"},
		{"the history, and then the readings", readings, history, "trends.hourCharts(queue)[1]", "30 60 80 95; started 1 2 8 9; failed 0 0 0 0"},
	} {
		if got := b.drawn(c.readings, c.history, c.chart); got != c.want {
			t.Errorf("%s: the chart has %q, want %q", c.name, got, c.want)
		}
	}
	b.clean(a)
}
