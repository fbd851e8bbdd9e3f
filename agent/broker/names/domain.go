package names

import "strings"

// Domain is a JetStream domain; "" is that of the server to which the agent is connected. Leaf nodes do not pass on $JS.API and $KV
// subjects, so requests name the domain, and its servers map them back.
type Domain string

const (
	apiPrefix = "$JS.API."
	kvPrefix  = "$KV."
)

func (d Domain) prefix() string { return "$JS." + string(d) + ".API." }

// Qualify returns the subject that reaches the domain. Subjects outside of JetStream's API and buckets stay as they are.
func (d Domain) Qualify(subject string) string {
	if d == "" || !strings.HasPrefix(subject, apiPrefix) && !strings.HasPrefix(subject, kvPrefix) {
		return subject
	}
	return d.prefix() + strings.TrimPrefix(subject, apiPrefix)
}

// Plain is the inverse of Qualify.
func (d Domain) Plain(subject string) string {
	rest, ok := strings.CutPrefix(subject, d.prefix())
	if !ok || strings.HasPrefix(rest, kvPrefix) {
		return rest
	}
	return apiPrefix + rest
}
