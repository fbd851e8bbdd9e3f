package rights

import "github.com/fairlead/fairlead/agent/broker/names"

// ForFlowControlV2 lists what an agent needs in addition on a server with the feature flag js_ack_fc_v2, whose subjects for flow
// control also name the domain and the account. A server does not tell clients of its flags, so the check of access leaves these out:
// an identity without them still works elsewhere.
func ForFlowControlV2(n names.Names) []Permission {
	r := Right{Subject: "$JS.FC.*.*.KV_" + n.Bucket() + ".>", May: "be watched with flow control (js_ack_fc_v2)"}
	return []Permission{r.permission("bucket " + n.Bucket())}
}
