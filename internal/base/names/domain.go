package names

import "strings"

// Domain is the name of a JetStream domain. "" means the domain of the server to which the agent is connected.
//
// Leaf nodes do not forward $JS.API and $KV subjects, so a request to another domain uses a subject that contains the
// domain's name. That domain's servers convert the subject back to its usual form.
type Domain string

const (
	apiPrefix = "$JS.API."
	kvPrefix  = "$KV."
)

func (d Domain) prefix() string { return "$JS." + string(d) + ".API." }

// Qualify rewrites a $JS.API or $KV subject so that it reaches the domain d. It returns other subjects unchanged.
func (d Domain) Qualify(subject string) string {
	if d == "" || !strings.HasPrefix(subject, apiPrefix) && !strings.HasPrefix(subject, kvPrefix) {
		return subject
	}
	return d.prefix() + strings.TrimPrefix(subject, apiPrefix)
}

// Plain converts a domain-qualified subject back into its $JS.API or $KV form. It is the inverse of [Domain.Qualify].
func (d Domain) Plain(subject string) string {
	rest, ok := strings.CutPrefix(subject, d.prefix())
	if !ok || strings.HasPrefix(rest, kvPrefix) {
		return rest
	}
	return apiPrefix + rest
}
