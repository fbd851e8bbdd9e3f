//go:build !unchanged_chart

package manifests

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	"k8s.io/kubernetes/pkg/apis/apps"
	_ "k8s.io/kubernetes/pkg/apis/apps/install"
	appsvalidation "k8s.io/kubernetes/pkg/apis/apps/validation"
	"k8s.io/kubernetes/pkg/apis/batch"
	_ "k8s.io/kubernetes/pkg/apis/batch/install"
	batchvalidation "k8s.io/kubernetes/pkg/apis/batch/validation"
	"k8s.io/kubernetes/pkg/apis/core"
	_ "k8s.io/kubernetes/pkg/apis/core/install"
	corevalidation "k8s.io/kubernetes/pkg/apis/core/validation"
	admission "k8s.io/pod-security-admission/api"
	"k8s.io/pod-security-admission/policy"

	"github.com/fairlead/fairlead/deploy/check/chart"
)

// rendered is what helm install would send.
func rendered(t *testing.T, values ...string) []runtime.Object {
	t.Helper()
	return decoded(t, chart.Render(t, chart.Folder, values...))
}

// decoded reads objects strictly: an unknown or a repeated field is an error.
func decoded(t *testing.T, texts []string) (objects []runtime.Object) {
	t.Helper()
	decode := serializer.NewCodecFactory(legacyscheme.Scheme, serializer.EnableStrict).UniversalDeserializer()
	for _, text := range texts {
		if o := customResource(t, text); o != nil {
			objects = append(objects, o)
			continue
		}
		o, _, err := decode.Decode([]byte(text), nil, nil)
		if err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		objects = append(objects, o)
	}
	return objects
}

// podOf is the pod that an object makes, if it makes any.
func podOf(o runtime.Object) *corev1.PodTemplateSpec {
	switch o := o.(type) {
	case *appsv1.Deployment:
		return &o.Spec.Template
	case *batchv1.Job:
		return &o.Spec.Template
	}
	return nil
}

// judge is what the API server's own validation says of an object.
func judge(t *testing.T, o runtime.Object) field.ErrorList {
	t.Helper()
	o = o.DeepCopyObject()
	legacyscheme.Scheme.Default(o)
	if meta, ok := o.(interface {
		GetNamespace() string
		SetNamespace(string)
	}); ok && meta.GetNamespace() == "" && o.GetObjectKind().GroupVersionKind().Kind != "Namespace" {
		meta.SetNamespace("default")
	}
	internal, err := legacyscheme.Scheme.ConvertToVersion(o, runtime.InternalGroupVersioner)
	if err != nil {
		t.Fatal(err)
	}
	switch o := internal.(type) {
	case *apps.Deployment:
		return appsvalidation.ValidateDeployment(o, corevalidation.PodValidationOptions{})
	case *batch.Job:
		return slices.DeleteFunc(batchvalidation.ValidateJobCreate(o, batchvalidation.JobValidationOptions{}), func(e *field.Error) bool {
			return e.Field == "spec.selector" || strings.HasPrefix(e.Field, "spec.template.metadata.labels") || strings.HasPrefix(e.Field, "metadata.labels") || strings.HasPrefix(e.Field, "spec.template.labels") // the API server makes these
		})
	case *core.ConfigMap:
		return corevalidation.ValidateConfigMap(o)
	}
	t.Fatalf("there is no validation of %T", internal)
	return nil
}

// Every object passes the API server's own validation, and every pod the restricted level of pod security.
func TestKubernetesTakesTheChart(t *testing.T) {
	evaluator, err := policy.NewEvaluator(policy.DefaultChecks(), nil)
	if err != nil {
		t.Fatal(err)
	}
	restricted := admission.LevelVersion{Level: admission.LevelRestricted, Version: admission.LatestVersion()}
	for name, test := range map[string]struct {
		values  []string
		objects string
	}{
		"nothing given": {nil, "ConfigMap"},
		"workers":       {[]string{workers(t)}, "ConfigMap Deployment"},
		"an exporter":   {[]string{"exporter: true"}, "ConfigMap Deployment"},
		"everything":    {chart.Everything(t), "ConfigMap ConfigMap Deployment Deployment Job PodMonitor PrometheusRule ScaledObject"},
	} {
		var kinds []string
		for _, o := range rendered(t, test.values...) {
			kind := o.GetObjectKind().GroupVersionKind().Kind
			kinds = append(kinds, kind)
			if _, custom := o.(*unstructured.Unstructured); custom {
				continue // checked when it was read
			}
			if errs := judge(t, o); len(errs) > 0 {
				t.Errorf("%s: %s: %v", name, kind, errs.ToAggregate())
			}
			if pod := podOf(o); pod != nil {
				for _, r := range evaluator.EvaluatePod(restricted, &pod.ObjectMeta, &pod.Spec) {
					if !r.Allowed {
						t.Errorf("%s: %s: pod security: %s: %s", name, kind, r.ForbiddenReason, r.ForbiddenDetail)
					}
				}
			}
		}
		if got := strings.Join(kinds, " "); got != test.objects {
			t.Errorf("%s: the chart makes %s, want %s", name, got, test.objects)
		}
	}
}

// The check can fail: mistakes that people make in such a pod are found.
func TestKubernetesRefusesMistakes(t *testing.T) {
	for name, spoil := range map[string]func(*corev1.PodSpec){
		"a mount without a volume":        func(p *corev1.PodSpec) { p.Volumes = p.Volumes[1:] },
		"a port's name that is not there": func(p *corev1.PodSpec) { p.InitContainers[0].Ports[0].Name = "a_b" },
		"a probe without a sidecar":       func(p *corev1.PodSpec) { p.InitContainers[0].RestartPolicy = nil },
		"a hook that does nothing":        func(p *corev1.PodSpec) { p.InitContainers[0].Lifecycle.PreStop.Exec = nil },
	} {
		deployment := find[*appsv1.Deployment](t, rendered(t, workers(t)))
		spoil(&deployment.Spec.Template.Spec)
		if len(judge(t, deployment)) == 0 {
			t.Errorf("%s: nothing was found", name)
		}
	}
	target := map[string]any{"name": "orders"}
	for name, spec := range map[string]map[string]any{
		"without triggers": {"scaleTargetRef": target}, "with a field that there is not": {"scaleTargetRef": target, "triggers": []any{}, "minReplicas": 0.0},
	} {
		if checkScaledObject(t, map[string]any{"spec": spec}) == nil {
			t.Errorf("KEDA takes an object %s", name)
		}
	}
}

func find[T runtime.Object](t *testing.T, objects []runtime.Object) T {
	t.Helper()
	for _, o := range objects {
		if found, ok := o.(T); ok {
			return found
		}
	}
	t.Fatalf("there is no %T", *new(T))
	panic("unreachable")
}

// The agent is a native sidecar that starts before the app, drains before it ends, and may do nothing else.
func TestTheAgentIsASidecar(t *testing.T) {
	mine := `pod: {terminationGracePeriodSeconds: 5, securityContext: {runAsUser: 1000}, volumes: [{name: mine, emptyDir: {}}],
  initContainers: [{name: first, image: busybox}],
  containers: [{name: worker, image: busybox, env: [{name: A, value: b}], volumeMounts: [{name: mine, mountPath: /mine}]}]}`
	for _, test := range []struct {
		values []string
		drain  time.Duration
		uses   int // containers beside the agent
	}{
		{[]string{workers(t)}, 30 * time.Second, 1},
		{[]string{mine, "drainSeconds: 3600", "credentials: {agent: nats}"}, time.Hour, 2},
	} {
		pod := find[*appsv1.Deployment](t, rendered(t, test.values...)).Spec.Template.Spec
		agent := pod.InitContainers[0]
		if agent.RestartPolicy == nil || *agent.RestartPolicy != corev1.ContainerRestartPolicyAlways {
			t.Error("the agent is no native sidecar")
		}
		if agent.StartupProbe.HTTPGet.Path != "/livez" || agent.LivenessProbe.HTTPGet.Path != "/livez" || agent.ReadinessProbe.HTTPGet.Path != "/readyz" {
			t.Error("the probes ask the wrong questions")
		}
		seconds := int(test.drain.Seconds())
		if hook, want := strings.Join(agent.Lifecycle.PreStop.Exec.Command, " "), fmt.Sprintf("/usr/local/bin/fairlead drain --wait %ds", seconds); hook != want {
			t.Errorf("preStop is %q, want %q", hook, want)
		}
		if !strings.Contains(agentFile(t, test.values...), fmt.Sprintf("drain_timeout: %ds", seconds)) {
			t.Errorf("the agent does not drain for %v", test.drain)
		}
		if grace := time.Duration(*pod.TerminationGracePeriodSeconds) * time.Second; grace < test.drain+20*time.Second {
			t.Errorf("a grace period of %v is too short for a drain of %v and what comes after it", grace, test.drain)
		}
		if *pod.SecurityContext.FSGroup != 65532 {
			t.Error("the app is not in the socket's group")
		}
		users := append(pod.InitContainers[1:], pod.Containers...)
		if len(users) != test.uses {
			t.Errorf("%d containers beside the agent, want %d", len(users), test.uses)
		}
		for _, c := range users {
			if !slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.MountPath == "/run/fairlead" }) {
				t.Errorf("%s does not have the socket", c.Name)
			}
			if !slices.Contains(c.Env, corev1.EnvVar{Name: "FAIRLEAD_SOCKET", Value: "unix:///run/fairlead/agent.sock"}) {
				t.Errorf("%s is not told where the socket is", c.Name)
			}
			if slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.MountPath == "/run/secrets/nats" }) {
				t.Errorf("%s can read the agent's credentials", c.Name)
			}
		}
		for _, v := range pod.Volumes {
			if v.Secret != nil && *v.Secret.DefaultMode != 0o400 {
				t.Errorf("the secret has mode %o", *v.Secret.DefaultMode)
			}
		}
	}
}

// A chart that depends on this one gets the sidecar into its pods by the template on the page.
func TestAChartOfYourOwn(t *testing.T) {
	yours := t.TempDir()
	for _, folder := range []string{"templates", "charts"} {
		if err := os.Mkdir(filepath.Join(yours, folder), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	must(t, nil, "cp", "-RL", chart.Folder, filepath.Join(yours, "charts/fairlead"))
	write(t, yours, "Chart.yaml", `{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [{name: fairlead, version: ">=0.0.0-0"}]}`)
	write(t, yours, "templates/deployment.yaml", chart.OnThePage(t, "templates/deployment.yaml")[0])
	objects := decoded(t, chart.Render(t, yours, "fairlead: {config: {queues: [{name: orders}]}}"))
	deployment := find[*appsv1.Deployment](t, objects)
	if errs := judge(t, deployment); len(errs) > 0 {
		t.Error(errs.ToAggregate())
	}
	pod := deployment.Spec.Template
	if len(pod.Spec.InitContainers) != 1 || pod.Spec.InitContainers[0].Name != "fairlead" || pod.Labels["app"] != "orders" {
		t.Errorf("the pod is %+v", pod)
	}
	find[*corev1.ConfigMap](t, objects)
}
