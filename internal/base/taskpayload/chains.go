package taskpayload

import (
	"regexp"
	"strings"

	"github.com/tidwall/gjson"
)

// followersIn returns the ids of the tasks that a Celery task sends when it succeeds, directly or through others. workflow
// is as for [chordCallbacks]. The callback of the task's own chord is not among them, because it does not run again.
func followersIn(workflow gjson.Result) (ids []string) {
	var visit func(signature gjson.Result, depth int)
	visit = func(signature gjson.Result, depth int) {
		var inner []gjson.Result
		switch {
		case depth > maxSignatureDepth:
		case signature.IsArray():
			inner = signature.Array()
		case signature.IsObject():
			if id := signature.Get("options.task_id").Str; id != "" {
				ids = append(ids, strings.Clone(id))
			}
			inner = []gjson.Result{signature.Get("options.link"), partsOf(signature)}
			if signature.Get("subtask_type").Str == "chord" {
				inner = append(inner, signature.Get("kwargs.body"))
			}
		}
		for _, part := range inner {
			visit(part, depth+1)
		}
	}
	visit(workflow.Get("chain"), 0)
	visit(workflow.Get("callbacks"), 0)
	return ids
}

var uuidPattern = regexp.MustCompile(`[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// followersOfEncoded is like [followersIn], for a task whose body is compressed, or is not JSON.
//
// Pickle and msgpack store an id as plain text. So any UUID counts, unless it is an argument or names an earlier task. The
// part of a group is left alone, because its body may name its chord's callback.
func followersOfEncoded(e envelope) (ids []string) {
	const maxBodyBytes = 16 << 20
	body, _ := e.plainBody(maxBodyBytes) // a larger body names no follower
	switch {
	case gjson.ValidBytes(body):
		return followersIn(gjson.GetBytes(body, "2"))
	case e.headers.Get("group").Str != "":
		return nil
	}
	for _, id := range uuidPattern.FindAll(body, -1) {
		if !strings.Contains(e.headers.Raw, string(id)) {
			ids = append(ids, string(id))
		}
	}
	return ids
}
