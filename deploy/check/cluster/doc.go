// Package cluster tests the chart against a real Kubernetes control plane, and the alerts and
// KEDA's query in a real Prometheus that scrapes real agents. "make cluster" runs it.
//
// The tests start every server themselves, on loopback, and use their own kubeconfig.
// There is no kubelet and no KEDA operator: pods are created but never run.
//
// FAIRLEAD_BINARY, FAIRLEAD_RELEASED_BINARY and NATS_SERVER_BINARY name programs to use
// in place of building them.
package cluster
