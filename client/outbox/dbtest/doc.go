// Package dbtest tests package outbox, and the agent's relay, with real databases and a real agent. It is a module of its
// own, so that the root module needs no driver but pgx.
//
// The tests start their own PostgreSQL servers, on Unix sockets. They build the agent from the working tree, unless
// FAIRLEAD_BINARY names a binary. Pass -count=1, because the test cache does not notice a change of the agent.
//
// The benchmark runs only on request:
//
//	go test -run '^$' -bench . -benchtime 1x
package dbtest
