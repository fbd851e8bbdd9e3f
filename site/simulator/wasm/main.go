//go:build js

// Command wasm exposes the simulator to JavaScript in a browser. The functions arrival and fairlead take the number of
// workers, and an array [jobs, level, weight, limit] for each tenant. They return an array of rounds. The function
// slowJobs wraps simulator.SlowJobs.
package main

import (
	"syscall/js"

	"github.com/fairlead/fairlead/site/simulator"
)

func main() {
	js.Global().Set("arrival", function(simulator.Arrival))
	js.Global().Set("fairlead", function(simulator.Fairlead))
	js.Global().Set("slowJobs", js.FuncOf(func(_ js.Value, args []js.Value) any {
		byTurns, byTime := simulator.SlowJobs(args[0].Int(), args[1].Int())
		return []any{array(byTurns), array(byTime)}
	}))
	select {}
}

func function(simulate func(int, []simulator.Tenant) [][]int) js.Func {
	return js.FuncOf(func(_ js.Value, args []js.Value) any {
		tenants := make([]simulator.Tenant, args[1].Length())
		for i := range tenants {
			t := args[1].Index(i)
			tenants[i] = simulator.Tenant{Jobs: t.Index(0).Int(), Level: t.Index(1).Int(), Weight: t.Index(2).Int(), Limit: t.Index(3).Int()}
		}
		return array(simulate(args[0].Int(), tenants))
	})
}

func array(rounds [][]int) (converted []any) {
	for _, round := range rounds {
		var jobs []any
		for _, i := range round {
			jobs = append(jobs, i)
		}
		converted = append(converted, jobs)
	}
	return converted
}
