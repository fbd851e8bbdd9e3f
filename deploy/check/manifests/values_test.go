//go:build !unchanged_chart

package manifests

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/fairlead/fairlead/deploy/check/chart"
)

const allPods = "exporter: true\ncredentials: {agent: a, setup: s}\npod: {containers: [{name: worker, image: worker}]}"

func TestEachChangeToTheSetupMakesANewJob(t *testing.T) {
	name := func(change string) string { return find[*batchv1.Job](t, rendered(t, allPods, change)).Name }
	before := name("{}")
	for _, change := range []string{
		"image: {tag: next}", "image: {pullPolicy: Always}", "imagePullSecrets: [r]", "credentials: {setup: other}",
		"resources: {limits: {memory: 1Gi}}", "config: {queues: [{name: q}]}", "nodeSelector: {a: b}", "tolerations: [{operator: Exists}]",
	} {
		if name(change) == before {
			t.Errorf("%s keeps the immutable Job", change)
		}
	}
	if name("replicas: 9") != before {
		t.Error("scaling runs the setup again")
	}
}

func TestEveryPodGetsThePullSecrets(t *testing.T) {
	for _, o := range rendered(t, allPods, "imagePullSecrets: [a, {name: b}]\npod: {imagePullSecrets: [{name: c}, {name: a}]}") {
		if pod := podOf(o); pod != nil && fmt.Sprint(pod.Spec.ImagePullSecrets) != "[{c} {a} {b}]" {
			t.Errorf("%T has %v", o, pod.Spec.ImagePullSecrets)
		}
	}
}

func TestEveryPodIsPlaced(t *testing.T) {
	for workers, place := range map[string]string{
		"{}": "worker on system despite system",
		"pod: {nodeSelector: {pool: gpu}, tolerations: [{key: gpu, operator: Exists}]}": "worker on gpu despite gpu",
		"pod: {nodeSelector: {}, tolerations: []}":                                      "worker on ",
	} {
		want := []string{"fairlead on system despite system", "setup on system despite system", place}
		if got := places(t, workers); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", workers, got, want)
		}
	}
}

// places says where each pod runs, if the chart's values name the pool "system".
func places(t *testing.T, workers string) (got []string) {
	t.Helper()
	objects := rendered(t, allPods, workers, "nodeSelector: {pool: system}\ntolerations: [{key: system, operator: Exists}]")
	for _, o := range objects {
		if pod := podOf(o); pod != nil {
			place := pod.Spec.Containers[0].Name + " on " + pod.Spec.NodeSelector["pool"]
			for _, toleration := range pod.Spec.Tolerations {
				place += " despite " + toleration.Key
			}
			got = append(got, place)
		}
	}
	slices.Sort(got)
	return got
}

func TestAnyReleaseNameWorks(t *testing.T) {
	long, dotted := strings.Repeat("x", 52), strings.Repeat("a.", 25)
	exporters := map[string]bool{}
	for _, release := range []string{"123", "true", long[:40], long[:45], long + "a", long + "b", dotted + "a", "a" + dotted + "a"} {
		objects := decoded(t, chart.RenderAs(t, chart.Folder, release, allPods))
		for _, o := range objects {
			if errs := judge(t, o); len(errs) > 0 {
				t.Errorf("%s: %v", release, errs)
			}
		}
		if errs := validation.IsValidLabelValue(find[*batchv1.Job](t, objects).Name); len(errs) > 0 {
			t.Errorf("%s: the Job's name becomes a label: %v", release, errs)
		}
		exporter := find[*appsv1.Deployment](t, objects).Name
		if exporters[exporter] || len(release) <= 45 && exporter != release+"-fairlead-exporter" {
			t.Errorf("%s: the name %s is taken, or changed without need", release, exporter)
		}
		exporters[exporter] = true
	}
}

func TestGoCollectsBelowTheMemoryLimit(t *testing.T) {
	for _, limit := range []string{"256Mi", "1.5Gi", "500M", "0.5G", "268435456", "3e8", "null"} {
		want := "$(MEMORY_LIMIT_MIB)000000"
		if quantity, err := resource.ParseQuantity(limit); err == nil {
			want = fmt.Sprint(quantity.Value() * 80 / 100)
		}
		exporter := find[*appsv1.Deployment](t, rendered(t, allPods, "resources: {limits: {memory: "+limit+"}}"))
		if env := exporter.Spec.Template.Spec.Containers[0].Env; !slices.Contains(env, corev1.EnvVar{Name: "GOMEMLIMIT", Value: want}) {
			t.Errorf("%s: want GOMEMLIMIT=%s in %v", limit, want, env)
		}
	}
}

func TestOnlyAgentsGetTheProxySecret(t *testing.T) {
	objects := rendered(t, allPods, "credentials: {dashboard: proxy}\nconfig: {dashboard: {user_header: X-User}}")
	if file := find[*corev1.ConfigMap](t, objects).Data["fairlead.yaml"]; !strings.Contains(file, "proxy_secret: env:DASHBOARD_PROXY_SECRET") {
		t.Errorf("the configuration does not name the variable:\n%s", file)
	}
	isSecret := func(v corev1.EnvVar) bool {
		return v.Name == "DASHBOARD_PROXY_SECRET" && v.ValueFrom.SecretKeyRef.Name == "proxy"
	}
	for _, o := range objects {
		if pod := podOf(o); pod != nil {
			for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
				if slices.ContainsFunc(c.Env, isSecret) == (c.Name == "worker" || c.Name == "setup") {
					t.Errorf("container %s has the variables %v", c.Name, c.Env)
				}
			}
		}
	}
}

func TestAgentsAndSetupCanBeAllowedAnUnsyncedServer(t *testing.T) {
	for _, allow := range []bool{false, true} {
		for _, o := range rendered(t, allPods, map[bool]string{false: "{}", true: "allowUnsynced: true"}[allow]) {
			if pod := podOf(o); pod != nil {
				for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
					if slices.Contains(c.Env, corev1.EnvVar{Name: "FAIRLEAD_ALLOW_UNSYNCED", Value: "1"}) != (allow && c.Name != "worker") {
						t.Errorf("with allowUnsynced: %t, container %s has the variables %v", allow, c.Name, c.Env)
					}
				}
			}
		}
	}
}

func TestOnlyAgentsGetTheURLOfTheOutbox(t *testing.T) {
	objects := rendered(t, allPods, "outbox: {secret: orders-db, key: uri}")
	if file := find[*corev1.ConfigMap](t, objects).Data["fairlead.yaml"]; !strings.Contains(file, "outbox:\n  url: env:OUTBOX_URL") {
		t.Errorf("the configuration does not name the variable:\n%s", file)
	}
	isURL := func(v corev1.EnvVar) bool {
		return v.Name == "OUTBOX_URL" && v.ValueFrom.SecretKeyRef.Name == "orders-db" && v.ValueFrom.SecretKeyRef.Key == "uri"
	}
	for _, o := range objects {
		if pod := podOf(o); pod != nil {
			for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
				if slices.ContainsFunc(c.Env, isURL) == (c.Name == "worker" || c.Name == "setup") {
					t.Errorf("container %s has the variables %v", c.Name, c.Env)
				}
			}
		}
	}
}

func TestQueuesCanBeNamesAndThePresetIsTheUsersChoice(t *testing.T) {
	const queues = "config: {queues: [mail, {name: orders, timeout: 1m}]}"
	texts := strings.Join(chart.Render(t, chart.Folder, append(chart.Everything(t), queues)...), "\n")
	if !strings.Contains(texts, `queue=~"mail|orders"`) {
		t.Errorf("the autoscaler does not ask for both queues:\n%s", texts)
	}
	if file := find[*corev1.ConfigMap](t, rendered(t, queues)).Data["fairlead.yaml"]; !strings.Contains(file, "- mail") || strings.Contains(file, "preset") {
		t.Errorf("the file is\n%s", file)
	}
}
