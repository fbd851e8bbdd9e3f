package cluster

import (
	"strings"
	"testing"
)

const values = `
config: {queues: [{name: orders, fair_share: {weights: {007: 2}}}]}
pod:
  imagePullSecrets: [{name: registry}]
  containers: [{name: worker, image: worker}]
image: {tag: one}
credentials: {agent: agent, setup: setup}
autoscaling: {enabled: true, prometheus: "http://127.0.0.1:9090"}
monitoring: {dashboard: true}
`

func TestHelm(t *testing.T) {
	s := newSandbox(t)
	s.startControlPlane()
	s.write("values.yaml", values)
	t.Run("longest name", func(t *testing.T) { installUpgradeRollBack(sandbox{t, s.dir}) })
	t.Run("from the released chart", func(t *testing.T) { upgradeReleased(sandbox{t, s.dir}) })
}

func installUpgradeRollBack(s sandbox) {
	name := "orders.v2-" + strings.Repeat("x", 43) // Helm allows 53 characters
	if notes := s.helm("install", name, chart, "-f", s.path("values.yaml")); !strings.Contains(notes, "tenants of queue orders: 7") {
		s.Errorf("no warning about the tenant 007:\n%s", notes)
	}
	s.wantImage("default", "one")
	s.await("the pods' pull secrets", "registry registry registry", func() string {
		return s.kubectl("get", "pods", "-o", "jsonpath={..imagePullSecrets[*].name}")
	})
	fairlead := s.binary("FAIRLEAD_BINARY", root, "./cmd/fairlead")
	file := s.write("fairlead.yaml", s.kubectl("get", "configmap", name+"-fairlead", "-o", `jsonpath={.data.fairlead\.yaml}`))
	for pod := range strings.FieldsSeq(s.kubectl("get", "pods", "-o", "jsonpath={.items[*].metadata.name}")) {
		s.run("env", "POD_NAME="+pod, fairlead, "validate", "--config", file)
	}
	for _, change := range []string{"image.tag=two", "resources.limits.memory=1Gi", "credentials.setup=other"} {
		s.helm("upgrade", name, chart, "--reuse-values", "--set", change)
	}
	s.wantImage("default", "two")
	s.helm("rollback", name, "1")
	s.wantImage("default", "one")
	s.helm("uninstall", name)
	if left := s.kubectl("get", "deployments,jobs,scaledobjects", "-o", "name"); left != "" {
		s.Errorf("uninstall left %s", left)
	}
}

func upgradeReleased(s sandbox) {
	old := s.releasedSource() + "/deploy/chart"
	s.helm("install", "orders", old, "-n", "shop", "--create-namespace", "-f", s.path("values.yaml"))
	s.helm("upgrade", "orders", chart, "-n", "shop", "--reuse-values", "--set", "image.tag=two")
	s.wantImage("shop", "two")
	s.helm("rollback", "orders", "1", "-n", "shop")
	s.wantImage("shop", "one")
	s.helm("upgrade", "orders", chart, "-n", "shop", "-f", s.path("values.yaml"), "--set", "image.tag=three")
	s.wantImage("shop", "three")
}

// wantImage checks that the workers, the exporter and exactly one setup Job use a tag.
func (s sandbox) wantImage(namespace, tag string) {
	s.Helper()
	got := s.kubectl("get", "deployments,jobs", "-n", namespace, "-o", "jsonpath={..image}")
	if strings.Count(got, "fairlead:") != 3 || strings.Count(got, "fairlead:"+tag) != 3 {
		s.Fatalf("the images are %s, want fairlead:%s three times", got, tag)
	}
}
