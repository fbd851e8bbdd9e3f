package taskpayload

import (
	"slices"

	"github.com/tidwall/gjson"
)

// maxSignatureDepth bounds the search in a payload, which any publisher can write.
const maxSignatureDepth = 32

// chordCallbacks returns a task id for the callback of each chord that a Celery task is part of, or that follows it.
// workflow holds the task's chord, chain and callbacks, each as Celery's signatures. An id is "" if the callback has none.
func chordCallbacks(workflow gjson.Result) []string {
	var ids []string
	add := func(callback gjson.Result) {
		if callback.IsObject() {
			ids = append(ids, firstTaskID(callback))
		}
	}
	var visit func(signature gjson.Result, depth int)
	visit = func(signature gjson.Result, depth int) {
		var inner []gjson.Result
		switch {
		case depth > maxSignatureDepth:
		case signature.IsArray():
			inner = signature.Array()
		case signature.Get("subtask_type").Str == "chord":
			add(signature.Get("kwargs.body"))
		case signature.IsObject():
			add(signature.Get("options.chord"))
			inner = []gjson.Result{signature.Get("options.link"), partsOf(signature)}
		}
		for _, part := range inner {
			visit(part, depth+1)
		}
	}
	add(workflow.Get("chord"))
	visit(workflow.Get("chain"), 0)
	visit(workflow.Get("callbacks"), 0)
	slices.Sort(ids)
	return slices.Compact(ids)
}

// partsOf returns the tasks that a chain, a group or a chord begins with. The kwargs of a plain task are the app's data.
func partsOf(signature gjson.Result) gjson.Result {
	switch signature.Get("subtask_type").Str {
	case "chord":
		return signature.Get("kwargs.header")
	case "chain", "group":
		return signature.Get("kwargs.tasks")
	}
	return gjson.Result{}
}

// firstTaskID returns the id of a task that is sent as soon as a signature is applied, or "".
func firstTaskID(signature gjson.Result) string {
	for range maxSignatureDepth {
		if signature.IsArray() {
			signature = signature.Get("0")
		} else if parts := partsOf(signature); parts.Exists() {
			signature = parts
		} else {
			break
		}
	}
	return signature.Get("options.task_id").Str
}
