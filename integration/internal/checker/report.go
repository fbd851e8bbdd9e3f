package checker

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A Report is the result of checking one queue.
type Report struct {
	// Queue is the queue's name. Trace lists all calls to the queue.
	Queue, Trace string
	// Jobs and Deliveries count the jobs of the script that were checked, and their deliveries.
	Jobs, Deliveries int
	// Invitations counts the responses that have invited a worker to prefetch.
	Invitations int
	// Violations holds the first violation of each promise, in time order.
	Violations []Violation
}

// A Violation describes a broken promise. Its Trace shows the queue's definition, the faults, and the calls that
// concern the jobs named in Text.
type Violation struct{ Promise, Text, Trace string }

func (s *session) report() (r Report) {
	s.withOracle(func(o *oracle) {
		r = Report{Queue: s.queue.name, Trace: o.trace(finding{at: forever})}
		for _, j := range filter(o.jobs, func(j *job) bool { return !j.drill }) {
			r.Jobs++
			r.Deliveries += len(j.deliveries)
		}
		r.Invitations = len(filter(o.pulls, func(p *pull) bool { return p.invitation().Invites() }))
		findings := append(o.applyRules(), s.findings...)
		slices.SortStableFunc(findings, func(a, b finding) int { return cmp.Compare(a.at, b.at) })
		for _, f := range findings {
			if !slices.ContainsFunc(r.Violations, func(v Violation) bool { return v.Promise == f.promise }) {
				r.Violations = append(r.Violations, Violation{Promise: f.promise, Text: shorten(f.text), Trace: o.trace(f)})
			}
		}
	})
	return r
}

// trace formats the calls and faults that led to a violation, one on each line. If the same read or empty response
// repeats, only its first occurrence is shown.
func (o *oracle) trace(f finding) string {
	calls := slices.Clone(o.calls)
	if len(f.jobs) > 0 {
		calls = o.callsAbout(f.jobs)
	}
	for _, fault := range o.faults {
		calls = append(calls, fault.call)
	}
	slices.SortStableFunc(calls, func(a, b *call) int { return cmp.Compare(a.from, b.from) })
	lines := []string{o.queue.String()}
	var recent []string
	for _, c := range calls {
		if c.from > f.at || slices.Contains(recent, c.text) {
			continue
		}
		recent = append(recent[max(len(recent)-5, 0):], c.text)
		if !strings.Contains(c.text, " GET ") && !strings.HasSuffix(c.text, "[]") {
			recent = nil
		}
		lines = append(lines, fmt.Sprintf("%s-%s %s", formatMoment(c.from), formatMoment(c.to), shorten(c.text)))
	}
	return strings.Join(lines, "\n")
}

// callsAbout returns the calls that concern the given jobs, other jobs with the same ids, or their tenants as a whole.
func (o *oracle) callsAbout(jobs []*job) []*call {
	about := map[*call]bool{}
	for _, named := range jobs {
		for _, p := range o.publishes {
			about[p.request] = about[p.request] || p.name == named.name || named.sharesID(&job{message: p.message})
		}
		for _, j := range filter(o.jobs, func(j *job) bool { return j.name == named.name || j.sharesID(named) }) {
			o.markCalls(j, about)
		}
	}
	return filter(o.calls, func(c *call) bool { return about[c] })
}

// markCalls adds the calls that concern the job to the given set.
func (o *oracle) markCalls(j *job, about map[*call]bool) {
	mark := func(c *call, relevant bool) { about[c] = about[c] || relevant && c.to >= j.origin.from }
	for _, d := range j.deliveries {
		mark(d.pull.call, true)
		for _, s := range d.settlements {
			mark(s.call, true)
		}
	}
	for _, p := range o.pulls {
		mark(p.call, p.outcome == unknown || p.to-p.from > p.wait+slowCallThreshold)
	}
	for _, r := range o.removals {
		mark(r.call, r.target.matches(j))
	}
	for _, r := range o.retries {
		mark(r.call, r.dead == j.seq)
	}
	for _, r := range o.reads {
		mark(r.call, r.complete && r.target.matches(j))
	}
	for _, s := range j.observations {
		mark(s.call, true)
	}
	for _, p := range o.pauses {
		mark(p.call, p.target.matches(j))
	}
	for _, c := range o.scheduleCalls {
		about[c.call] = about[c.call] || j.tick && c.key == j.key
	}
	for _, r := range o.planReads {
		mark(r.call, r.key == j.key && j.plan != "")
	}
}

// summarise replaces the response body in a confirmed call's trace text with the given short list of items.
func (c *call) summarise(items []string) {
	if asked, _, ok := strings.Cut(c.text, " -> "); ok && c.outcome == confirmed {
		c.text = asked + " -> [" + strings.Join(items, "; ") + "]"
	}
}

var (
	longSequence = regexp.MustCompile(`\b\d{12}(\d{4})\b`)
	longHandle   = regexp.MustCompile(`\b[0-9a-z]{11}-[0-9a-f]{8}([0-9a-f]{4})\b`)
	longToken    = regexp.MustCompile(`\b[A-Z0-9]{14}([A-Z0-9]{2}-[0-9a-z]+)\.[0-9a-z.]+`)
	padding      = regexp.MustCompile(`\.{100,}`)
)

// shorten abbreviates the text of a trace. It keeps only the distinguishing characters of sequences (prefixed with #),
// handles (prefixed with @) and tokens, and replaces payload padding with its size.
func shorten(text string) string {
	text = longHandle.ReplaceAllString(longSequence.ReplaceAllString(text, "#$1"), "@$1")
	text = longToken.ReplaceAllString(text, "$1")
	text = padding.ReplaceAllStringFunc(text, func(dots string) string { return fmt.Sprintf("+%dB", len(dots)) })
	return strings.ReplaceAll(text, "\n", " ")
}

func formatMoment(t moment) string { return fmt.Sprintf("%.3f", t.Seconds()) }
