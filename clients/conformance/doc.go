// Package conformance holds the clients of all languages against what users are promised: the same cases, with the real agent,
// for each of them. The clients' fake agents run the cases that apply to them, which fakes_test.go lists.
//
// Each client has a conformance program, which uses nothing but its public API: goworker_test.go here, and conformance/ in the folders
// of the other clients. FAIRLEAD_SOCKET leads it to the agent.
//
// "work CAPSULE CONCURRENCY" is a worker until SIGTERM, and then exits with 0 as soon as the client lets it. Payloads say what to
// do, if they are JSON with one of these fields:
//
//	{"ms":200}                     work for so long; end sooner when revoked
//	{"fail":"error"}               fail
//	{"fail":"once"}                fail the first attempt
//	{"fail":"reject"}              reject, with the reason "bad"
//	{"fail":"later","after_ms":7}  fail, to be tried again after so long
//	{"fail":"snooze","after_ms":7} snooze the tenant for so long, unless the job was delivered before
//	{"fail":"deep"}                fail in invoice_step with "no invoice" and 2,000 more bytes, caused by "the root cause"
//	{"scope":"queue"}              snooze the queue instead
//	{"wrap":true}                  wrap a rejection or a snooze in other errors
//	{"odd":3}                      end in the language's 3rd worst way, counted round and round
//	{"busy_ms":200}                block as much of the process as a handler can
//	{"hang":true}                  never return, whatever the handler is told
//	{"crash":true}                 after the work, kill the process
//	{"cleanup_ms":200}             go on for so long after a revocation
//	{"report":true}                set progress "half", the cost 1000, and as output the declared cost
//	{"reports":"ordinary"}         set a cost of 12.5 and an output with "at", a time, and "big", 20 digits, in the language's own types
//	{"reports":"impossible"}       set an output, a progress and a cost that cannot be sent; "huge": an output of 5 MiB
//	{"remember":true}              keep the key in the language's context; "end" has the key, what it found there, and what is there then
//	{"around":true}                have two middlewares print the events "outer", "inner", "/inner" and "/outer"
//	{"follow_up":10}               publish a delayed job, a batch of one, and the event "followed", each of so many bytes
//	{"typed":"payload"}            run a definition of the job's kind whose input is a number; "output": one that returns an invalid output;
//	                               "last": one with a single attempt that fails with "as asked"
//	{"call":"publish"}             call the agent, as outages_test.go describes
//	{"quiet":true}                 print nothing about this message
//	{"steps":[…]}                  run steps and sleeps, as steps_test.go describes
//
// It prints lines of JSON, each at once:
//
//	{"event":"start","seq":17,"attempt":1,"key":"acme","priority":0,"queue":"q","id":"","kind":"","fence":0,"headers":{},"content_type":"","data_base64":"…"}
//	{"event":"start",…,"lock":"doc-17","lock_limit":1}   for a job with a lock
//	{"event":"revoked","seq":17}                  as soon as the handler is told
//	{"event":"end","seq":17,"revoked":true}       the handler returned without an error; revoked only if it was
//	{"event":"stopped","handled":123}             the last line: how many handlers returned without an error
//
// "work-async CAPSULE CONCURRENCY", where a language has a second kind of handler, is the same with that, and so is "work-pool".
// With FAIRLEAD_TEST_KINDS="a,b" in its environment, a worker has one handler for each of these kinds, which sets its own kind as the output.
// With FAIRLEAD_TEST_HOOK=1, it prints {"event":"failed","seq":17,"key":"acme","error":"…"} for each failure that its error hook gets.
// That is Node's onError, with allFailures. In a client without such an option, it is a handler of the client's log.
// With FAIRLEAD_TEST_PREFETCH=3, a worker has the option prefetch with that value.
// With "A+B" as the capsule, the process runs a worker for each. Workers abandon a handler one second past its time limit.
//
// "follow QUEUE" publishes, for the key "a&b", the jobs "first" ({"report":true,"ms":300}, cost 7, timeout 1m) and "second" (delayed
// by an hour). It cancels the second, waits for the first, and prints both states and the output.
//
// "crowd QUEUE:FIRST N", and "crowd-async", have N callers wait at once, each for one of the ids from FIRST on. It prints the event "waiting"
// once a later wait has timed out, and "stopped" with how many callers got their id as the output.
//
// "list QUEUE" prints the state of each job, and "kind QUEUE KIND" the kind of each job that the agent lists for that kind.
// "lock QUEUE NAME" publishes a batch of one job with that lock and the limit 2, and sets the schedule "tick": each second, unless its job
// is unfinished, with the limit 3. "locks QUEUE" prints each job's lock, its limit and the holder that it waits for, or 0.
// "find QUEUE ID" looks the id up in several ways, as tenants_test.go describes.
// "withdraw QUEUE ID…" publishes a job for each id, cancels it by that id, and prints its state.
//
// "publish QUEUE" reads lines of JSON with data_base64, key, priority (a number or a name), id, kind, dedup, lock, lock_limit, delay_ms,
// headers and content_type, publishes each, and prints {"seq":17,"duplicate":false} or {"error":"code"} for it.
package conformance
