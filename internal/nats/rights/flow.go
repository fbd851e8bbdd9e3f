package rights

import "github.com/fairlead/fairlead/internal/base/names"

// ForFlowControlV2 returns the additional permission that an agent needs on a server with the feature flag
// js_ack_fc_v2. With that flag, flow control subjects also contain the domain and the account. A server does not tell
// clients its flags, so the access check skips this permission. An identity without it still works on other servers.
func ForFlowControlV2(n names.Names) []Permission {
	r := Right{Subject: "$JS.FC.*.*.KV_" + n.Bucket() + ".>", May: "be watched with flow control (js_ack_fc_v2)"}
	return []Permission{r.permission("bucket " + n.Bucket())}
}
