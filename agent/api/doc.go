// Package api defines the wire format of Fairlead's socket API: the JSON bodies, header names, error codes and
// settlement statuses that the agent writes and its clients read. The server (internal/apps/socket) and package client both
// import it, so that they cannot drift apart. It has no behaviour beyond encoding.
package api
