package main

import (
	"slices"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	policy "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
)

const (
	chartDir = "../../deploy/helm/segue"
	accepted = "ephemeralState=true" // lets an install do without volumes and a database
)

func render(t *testing.T, upgrade bool, values ...string) []runtime.Object {
	t.Helper()

	objects, err := check(chartDir, "shop", upgrade, append([]string{accepted}, values...))
	if err != nil {
		t.Fatal(err)
	}

	return objects
}

// pods returns the pod templates by the name of their workload.
func pods(objects []runtime.Object) map[string]core.PodTemplateSpec {
	found := map[string]core.PodTemplateSpec{}

	for _, o := range objects {
		switch o := o.(type) {
		case *apps.Deployment:
			found[o.Name] = o.Spec.Template
		case *apps.StatefulSet:
			found[o.Name] = o.Spec.Template
		}
	}

	return found
}

// started is pods with the variables from ConfigMaps resolved.
func started(objects []runtime.Object) map[string]core.PodTemplateSpec {
	data := map[string]map[string]string{}

	for _, o := range objects {
		if m, ok := o.(*core.ConfigMap); ok {
			data[m.Name] = m.Data
		}
	}

	found := pods(objects)

	for _, pod := range found {
		for i, e := range pod.Spec.Containers[0].Env {
			if e.ValueFrom != nil && e.ValueFrom.ConfigMapKeyRef != nil {
				ref := e.ValueFrom.ConfigMapKeyRef
				pod.Spec.Containers[0].Env[i] = core.EnvVar{Name: e.Name, Value: data[ref.Name][ref.Key]}
			}
		}
	}

	return found
}

func env(pod core.PodTemplateSpec, name string) string {
	for _, e := range pod.Spec.Containers[0].Env {
		if e.Name == name && e.ValueFrom != nil && e.ValueFrom.SecretKeyRef != nil {
			return e.ValueFrom.SecretKeyRef.Key
		} else if e.Name == name && e.ValueFrom != nil {
			return e.ValueFrom.FieldRef.FieldPath
		} else if e.Name == name {
			return e.Value
		}
	}

	return ""
}

func TestDecodingIsStrict(t *testing.T) {
	for _, manifest := range []string{
		"{apiVersion: v1, kind: Service, spec: {clusterIp: None}}",
		"apiVersion: v1\nkind: Service\nspec: {}\nspec: {}",
		"apiVersion: apps/v1\nkind: Deployment\nspec: {replicas: three}",
		"apiVersion: apps/v1\nkind: Deploymnet",
	} {
		if _, err := decode("---\n" + manifest); err == nil {
			t.Errorf("%q was accepted", manifest)
		}
	}
}

func TestObjectsFitTogether(t *testing.T) {
	for _, values := range [][]string{
		nil,
		{"ports[0].name=web,ports[0].containerPort=8000,ports[0].port=8000", "postgres.enabled=true", "keepers.replicas=3"},
		{"ports[0].name=http,ports[0].containerPort=8080,ports[0].port=80", "gateway.enabled=false"},
		{"gateway.enabled=false"},
		{"keepers.replicas=3", "keepers.storageClassName=fast", "maxSurge=1", "memory=2Gi", "cpu=2"},
		{"releases={1.0.0,1.0.1}", "networkPolicy=false", "zone=a", "serviceAccountName=shop", "args={--log-level,debug}"},
		{
			"podAnnotations.a=b", "podLabels.team=c", "nodeSelector.disk=ssd", "tolerations[0].operator=Exists", "imagePullSecrets[0].name=d",
			"env[0].name=A,env[0].value=b", "volumes[0].name=e,volumes[0].configMap.name=e", "volumeMounts[0].name=e,volumeMounts[0].mountPath=/e",
		},
	} {
		objects := render(t, false, values...)

		for name, pod := range pods(objects) {
			t.Run(name, func(t *testing.T) {
				checkPod(t, pod)
				checkSelectors(t, pod, objects)
			})
		}
	}
}

func checkPod(t *testing.T, pod core.PodTemplateSpec) {
	t.Helper()

	r := pod.Spec.Containers[0].Resources
	if r.Limits.Memory().IsZero() || !r.Limits.Memory().Equal(*r.Requests.Memory()) {
		t.Errorf("the memory request is %v and the limit %v, want them equal", r.Requests.Memory(), r.Limits.Memory())
	}

	if env(pod, "SEGUE_MACHINE") != "spec.nodeName" || env(pod, "SEGUE_ZONE") == "" {
		t.Error("a failure domain is not set")
	}

	var domains []string

	for _, c := range pod.Spec.TopologySpreadConstraints {
		domains = append(domains, c.TopologyKey)

		if pod.Labels["app.kubernetes.io/component"] == "service" && !slices.Contains(c.MatchLabelKeys, apps.DefaultDeploymentUniqueLabelKey) {
			t.Errorf("pods are not spread over %s per revision", c.TopologyKey)
		}
	}

	if !slices.Equal(domains, []string{core.LabelTopologyZone, core.LabelHostname}) {
		t.Errorf("pods are spread over %v, want zones and machines", domains)
	}
}

func checkSelectors(t *testing.T, pod core.PodTemplateSpec, objects []runtime.Object) {
	t.Helper()

	selects := func(selector map[string]string) bool {
		return labels.SelectorFromSet(selector).Matches(labels.Set(pod.Labels))
	}
	has := func(port string) bool {
		return slices.ContainsFunc(pod.Spec.Containers[0].Ports, func(p core.ContainerPort) bool { return p.Name == port })
	}
	budgets, seeds := 0, 0

	for _, o := range objects {
		switch o := o.(type) {
		case *policy.PodDisruptionBudget:
			if selects(o.Spec.Selector.MatchLabels) && o.Spec.MaxUnavailable.IntValue() == 1 {
				budgets++
			}
		case *core.Service:
			if o.Name+":7946" == env(pod, "SEGUE_JOIN") && o.Spec.PublishNotReadyAddresses && selects(o.Spec.Selector) {
				seeds++
			}

			for _, p := range o.Spec.Ports {
				if selects(o.Spec.Selector) != has(p.TargetPort.StrVal) {
					t.Errorf("Service %s and the pod disagree on port %s", o.Name, p.TargetPort.StrVal)
				}
			}
		case *networking.NetworkPolicy:
			for _, p := range pod.Spec.Containers[0].Ports {
				if !slices.ContainsFunc(o.Spec.Ingress, func(r networking.NetworkPolicyIngressRule) bool {
					return slices.ContainsFunc(r.Ports, func(open networking.NetworkPolicyPort) bool { return open.Port.StrVal == p.Name })
				}) {
					t.Errorf("the network policy closes port %s", p.Name)
				}
			}
		}
	}

	if budgets != 1 || seeds != 1 {
		t.Errorf("%d disruption budgets and %d seed Services select the pod, want one of each", budgets, seeds)
	}
}

func TestEnvironment(t *testing.T) {
	for _, tt := range []struct {
		values             string
		upgrade            bool
		workload, variable string
		want               string
	}{
		{"", false, "shop", "SEGUE_AUTO_ROLLOUT", "true"},
		{"settings.auto-rollout=false", false, "shop", "SEGUE_AUTO_ROLLOUT", "false"},
		{"releases={1.0.0,1.0.1}", false, "shop-1-0-1", "SEGUE_AUTO_ROLLOUT", "false"},
		{"releases={1.0.0,1.0.1},production=false", false, "shop-1-0-1", "SEGUE_AUTO_ROLLOUT", ""},
		{"", false, "shop", "SEGUE_PRODUCTION", "true"},
		{"production=false", false, "shop", "SEGUE_PRODUCTION", ""},
		{"expect=0", false, "shop", "SEGUE_PRODUCTION", "true"},
		{"", false, "shop", "SEGUE_VOLATILE", ""},
		{"production=false", false, "shop", "SEGUE_VOLATILE", "true"},
		{"keepers.replicas=3", false, "shop-keeper", "SEGUE_VOLATILE", ""},
		{"keepers.replicas=3,production=false", false, "shop-keeper", "SEGUE_VOLATILE", "true"},
		{"", false, "shop", "SEGUE_GATEWAY_NO_TOKEN", ""},
		{"production=false", false, "shop", "SEGUE_GATEWAY_NO_TOKEN", ""},
		{"gateway.token=false", false, "shop", "SEGUE_GATEWAY_NO_TOKEN", "true"},
		{"gateway.token=false,gateway.enabled=false", false, "shop", "SEGUE_GATEWAY_NO_TOKEN", ""},
		{"gateway.token=false,keepers.replicas=3", false, "shop-keeper", "SEGUE_GATEWAY_NO_TOKEN", ""},
		{"gateway.token=false,settings.gateway-token-file=/t", false, "shop", "SEGUE_GATEWAY_NO_TOKEN", ""},
		{"gateway.token=false,env[0].name=SEGUE_GATEWAY_TOKEN,env[0].value=t", false, "shop", "SEGUE_GATEWAY_NO_TOKEN", ""},
		{"gateway.token=false,settings.gateway-no-token=false", false, "shop", "SEGUE_GATEWAY_NO_TOKEN", "false"},
		{"gateway.token=false", false, "shop", "SEGUE_PRODUCTION", ""},
		{"gateway.token=false", false, "shop", "SEGUE_MIRRORS", "1"},
		{"gateway.token=false", false, "shop", "SEGUE_BACKUP_KEEP", "5,7d"},
		{"gateway.token=false,settings.mirrors=0", false, "shop", "SEGUE_MIRRORS", "0"},
		{"production=true,gateway.token=false,env[0].name=SEGUE_GATEWAY_TOKEN,env[0].value=t", true, "shop", "SEGUE_PRODUCTION", "true"},
		{"", false, "shop", "SEGUE_CHECKPOINT", "false"},
		{"persistence.enabled=true,releases={x}", false, "shop-x", "SEGUE_CHECKPOINT", "true"},
		{"persistence.enabled=true,releases={x},settings.checkpoint=false", false, "shop-x", "SEGUE_CHECKPOINT", "false"},
		{"settings.mirrors=0", false, "shop", "SEGUE_MIRRORS", "0"},
		{"", false, "shop", "SEGUE_CONFIG_REVISION", "metadata.labels['pod-template-hash']"},
		{"settings.config-revision=b", false, "shop", "SEGUE_CONFIG_REVISION", "b"},
		{"settings.auto-rollout=false", false, "shop", "SEGUE_CONFIG_REVISION", ""},
		{"releases={1.0.0}", false, "shop-1-0-0", "SEGUE_CONFIG_REVISION", ""},
		{"releases[0].tag=1.0.0,releases[0].revision=b", false, "shop-1-0-0-b", "SEGUE_CONFIG_REVISION", "b"},
		{"env[0].name=A,env[0].value=all,releases[0].tag=x,releases[0].env[0].name=A,releases[0].env[0].value=own", false, "shop-x", "A", "own"},
		{"settings.gateway-max-body=4194304", false, "shop", "SEGUE_GATEWAY_MAX_BODY", "4194304"},
		{"", false, "shop", "SEGUE_EXPECT", "3"},
		{"", true, "shop", "SEGUE_EXPECT", ""},
		{"expect=5,replicas=5", true, "shop", "SEGUE_EXPECT", "5"},
		{"expect=0", false, "shop", "SEGUE_EXPECT", ""},
		{"releases={1.0.0,1.0.1}", false, "shop-1-0-1", "SEGUE_EXPECT", ""},
		{"keepers.replicas=5,replicas=1", false, "shop", "SEGUE_EXPECT", ""},
		{"keepers.replicas=5,replicas=1", false, "shop-keeper", "SEGUE_EXPECT", "5"},
		{"", false, "shop", "SEGUE_FORM_AGAIN", "3"},
		{"", true, "shop", "SEGUE_FORM_AGAIN", "3"},
		{"expect=5,replicas=5", true, "shop", "SEGUE_FORM_AGAIN", "5"},
		{"expect=0", true, "shop", "SEGUE_FORM_AGAIN", ""},
		{"releases={1.0.0,1.0.1}", true, "shop-1-0-0", "SEGUE_FORM_AGAIN", "3"},
		{"releases={1.0.0,1.0.1}", true, "shop-1-0-1", "SEGUE_FORM_AGAIN", ""},
		{"postgres.enabled=true", true, "shop", "SEGUE_FORM_AGAIN", "3"},
		{"postgres.enabled=true,keepers.replicas=3", true, "shop-keeper", "SEGUE_FORM_AGAIN", ""},
		{"persistence.enabled=true,releases={x}", true, "shop-x", "SEGUE_FORM_AGAIN", ""},
		{"keepers.replicas=3", true, "shop", "SEGUE_FORM_AGAIN", ""},
		{"keepers.replicas=3", true, "shop-keeper", "SEGUE_FORM_AGAIN", ""},
		{"settings.join=other:7946", true, "shop", "SEGUE_FORM_AGAIN", ""},
		{"env[0].name=SEGUE_JOIN,env[0].value=other", true, "shop", "SEGUE_FORM_AGAIN", ""},
		{"args={--expect=5}", true, "shop", "SEGUE_FORM_AGAIN", ""},
		{"args={--join=other}", true, "shop", "SEGUE_FORM_AGAIN", ""},
		{"", true, "shop", "SEGUE_SUCCESSOR_WAIT", "2m"},
		{"settings.successor-wait=10s", true, "shop", "SEGUE_SUCCESSOR_WAIT", "10s"},
		{"persistence.enabled=true,releases={x}", true, "shop-x", "SEGUE_SUCCESSOR_WAIT", ""},
		{"keepers.replicas=3", true, "shop-keeper", "SEGUE_SUCCESSOR_WAIT", ""},
		{"", true, "shop", "SEGUE_EPHEMERAL_DATA_DIR", "true"},
		{"settings.ephemeral-data-dir=false", true, "shop", "SEGUE_EPHEMERAL_DATA_DIR", "false"},
		{"persistence.enabled=true,releases={x}", true, "shop-x", "SEGUE_EPHEMERAL_DATA_DIR", ""},
		{"keepers.replicas=3", true, "shop-keeper", "SEGUE_EPHEMERAL_DATA_DIR", ""},
		{"", true, "shop", "SEGUE_HELM_RELEASE", namespace + "/shop"},
		{"keepers.replicas=3,settings.shards=64", false, "shop-keeper", "SEGUE_SHARDS", "64"},
		{"", false, "shop", "SEGUE_GATEWAY_TOKEN_FILE", "/run/segue/gateway-token"},
		{"gateway.token=false", false, "shop", "SEGUE_GATEWAY_TOKEN_FILE", ""},
		{"gateway.enabled=false", false, "shop", "SEGUE_GATEWAY", ""},
		{"postgres.enabled=true", true, "shop", "SEGUE_EXPECT", "3"},
		{"", false, "shop", "SEGUE_DURABILITY", "sync"},
		{"persistence.enabled=true,releases={x}", false, "shop-x", "SEGUE_DURABILITY", "sync"},
		{"keepers.replicas=3", false, "shop-keeper", "SEGUE_DURABILITY", ""},
		{"production=false", false, "shop", "SEGUE_DURABILITY", ""},
		{"expect=0", false, "shop", "SEGUE_DURABILITY", "sync"},
		{"settings.durability=off", false, "shop", "SEGUE_DURABILITY", "off"},
		{"env[0].name=SEGUE_DURABILITY,env[0].value=off", false, "shop", "SEGUE_DURABILITY", "off"},
		{"production=true,settings.durability=async", true, "shop", "SEGUE_DURABILITY", "async"},
		{"postgres.enabled=true", false, "shop", "SEGUE_DURABILITY", "sync"},
		{"postgres.enabled=true,settings.durability=async", false, "shop", "SEGUE_DURABILITY", "async"},
		{"postgres.enabled=true", false, "shop", "DATABASE_URL", "database-url"},
		{"postgres.enabled=true", true, "shop", "SEGUE_REQUIRE_SHARED_STORE", "true"},
		{"postgres.enabled=true,settings.require-shared-store=false", true, "shop", "SEGUE_REQUIRE_SHARED_STORE", "false"},
		{"postgres.enabled=true,keepers.replicas=3", false, "shop-keeper", "SEGUE_REQUIRE_SHARED_STORE", ""},
		{"env[0].name=DATABASE_URL,env[0].value=own", false, "shop", "SEGUE_REQUIRE_SHARED_STORE", ""},
		{"memory=1Gi", false, "shop", "GOMEMLIMIT", ""}, // a fixed value would outlast a resize of the pod
		{"settings.rollout-gates={errors}", false, "shop", "SEGUE_ROLLOUT_RESOURCES", "true"},
		{"settings.rollout-stages={10,100}", false, "shop", "SEGUE_ROLLOUT_STAGES", "10,100"},
		{`settings.rollout-gates=http://p/?query=a{b="c"}<1: #`, false, "shop", "SEGUE_ROLLOUT_GATES", `http://p/?query=a{b="c"}<1: #`},
	} {
		pod, ok := started(render(t, tt.upgrade, tt.values))[tt.workload]
		if !ok {
			t.Fatalf("%q renders no workload %s", tt.values, tt.workload)
		}

		if got := env(pod, tt.variable); got != tt.want {
			t.Errorf("with %q, %s of %s is %q, want %q", tt.values, tt.variable, tt.workload, got, tt.want)
		}
	}
}

func TestInvalidValues(t *testing.T) {
	for values, want := range map[string]string{
		"replica=3":                "replica",
		"settings.volatile=true":   "settings.volatile is set by the chart",
		"persistence.enabled=true": "persistence needs releases",
		"ports[0].name=web,ports[0].containerPort=8080,ports[0].port=81": "port 8080 is used twice",
		"ports[0].name=web,ports[0].containerPort=8000,ports[0].port=80": "port 80 of the Service is used twice",
		"releases={1.0,1-0}":      "give one a revision",
		"replicas=1":              "at least 3 replicas",
		"memory=1G":               "memory",
		"cpuLimit=1Gi":            "cpuLimit",
		"ephemeralStorage=2GB":    "ephemeralStorage",
		"maxSurge=0":              "maxSurge",
		"maxSurge=0%":             "maxSurge",
		"keepers.replicas=2":      "keepers/replicas",
		"settings.bind=0.0.0.0:1": "settings.bind is set by the chart",
	} {
		if _, err := check(chartDir, "shop", false, []string{accepted, values}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the error is %v, want one with %q", values, err, want)
		}
	}
}

func TestInstallChoosesWhereTheStateStays(t *testing.T) {
	for values, refused := range map[string]bool{
		"": true, "keepers.replicas=3": true, "production=true,settings.durability=async": true,
		accepted: false, "postgres.enabled=true": false, "persistence.enabled=true,releases={x}": false, "production=false": false,
	} {
		_, err := check(chartDir, "shop", false, []string{values})
		if (err != nil) != refused || (refused && !strings.Contains(err.Error(), "accept that loss with "+accepted)) {
			t.Errorf("with %q, the error is %v, want a refusal: %t", values, err, refused)
		}

		if _, err := check(chartDir, "shop", true, []string{values}); err != nil {
			t.Errorf("with %q, an upgrade fails: %v", values, err)
		}
	}
}

func TestPersistenceGivesEachReleaseVolumes(t *testing.T) {
	sets := 0

	for _, o := range render(t, false, "persistence.enabled=true,settings.durability=sync,releases={1.0.0,1.0.1}") {
		if set, ok := o.(*apps.StatefulSet); ok {
			sets++

			emptyDir := slices.ContainsFunc(set.Spec.Template.Spec.Volumes, func(v core.Volume) bool { return v.Name == "data" })
			if claims := set.Spec.VolumeClaimTemplates; emptyDir || len(claims) != 1 || claims[0].Name != "data" {
				t.Errorf("the data directory of %s is not on a claimed volume", set.Name)
			}
		}
	}

	if sets != 2 {
		t.Errorf("%d StatefulSets, want 2", sets)
	}
}

func TestAutoscaledWithoutZones(t *testing.T) {
	objects := render(t, false, "autoscaled=true,spreadOverZones=false")

	d := objects[slices.IndexFunc(objects, func(o runtime.Object) bool { _, ok := o.(*apps.Deployment); return ok })].(*apps.Deployment)
	if d.Spec.Replicas != nil || d.Spec.MinReadySeconds == 0 {
		t.Errorf("replicas is %v and minReadySeconds %d, want only the latter", d.Spec.Replicas, d.Spec.MinReadySeconds)
	}

	if spread := d.Spec.Template.Spec.TopologySpreadConstraints; len(spread) != 1 || spread[0].TopologyKey != core.LabelHostname {
		t.Errorf("pods are spread by %v, want machines only", spread)
	}
}

func TestResourcesAndPriority(t *testing.T) {
	const all = "cpuLimit=2,ephemeralStorage=2Gi,priorityClassName=high,keepers.cpuLimit=500m"

	for _, tt := range []struct{ values, workload, cpu, storage, class string }{
		{"", "shop", "0", "0", ""},
		{all, "shop", "2", "2Gi", "high"},
		{all, "shop-keeper", "500m", "0", "high"},
	} {
		spec := pods(render(t, false, "keepers.replicas=3", tt.values))[tt.workload].Spec

		r := spec.Containers[0].Resources
		if r.Limits.Cpu().String() != tt.cpu || r.Requests.StorageEphemeral().String() != tt.storage || spec.PriorityClassName != tt.class {
			t.Errorf("got %v and the class %q, want %+v", r, spec.PriorityClassName, tt)
		}
	}
}
