package main

import (
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	chart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	"helm.sh/helm/v4/pkg/strvals"
	apps "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}

	return value
}

// charts returns the current chart and that of the previous release. The latter is also there with the values that
// "helm upgrade --reuse-values" has handed down to it from the first chart.
func charts(t *testing.T) map[string]*chart.Chart {
	t.Helper()

	source := strings.TrimSpace(string(must(exec.CommandContext(t.Context(), "../previous").Output())))
	previous := filepath.Join(source, "deploy", "helm", "segue")

	reused := must(loader.Load(previous))
	reused.Values = must(common.ReadValuesFile("testdata/first-values.yaml"))

	return map[string]*chart.Chart{"current": must(loader.Load(chartDir)), "previous": must(loader.Load(previous)), "reused": reused}
}

// An installation is a Helm release, whose objects the templates can look up.
type installation struct {
	values  map[string]any
	objects []runtime.Object
	notes   string
}

func (in installation) apply(c *chart.Chart, set string) installation {
	values := must(strvals.Parse(set))
	release := common.ReleaseOptions{Name: "shop", Namespace: namespace, IsInstall: in.objects == nil, IsUpgrade: in.objects != nil}
	files := must(engine.RenderWithClientProvider(c, must(util.ToRenderValues(c, values, release, nil)), cluster(in.objects)))
	objects := must(decodeAll(files))

	for _, o := range objects {
		must(meta.Accessor(o)).SetNamespace(namespace)
	}

	return installation{values: must(util.CoalesceValues(c, values)), objects: objects, notes: files["segue/templates/NOTES.txt"]}
}

// install is "helm install". It accepts a state that ends with the pods, if the chart asks for that.
func install(c *chart.Chart, set string) installation {
	if _, asks := c.Values["ephemeralState"]; asks {
		set = accepted + "," + set
	}

	return installation{}.apply(c, set)
}

// protection lists the variables with which the service's pods protect their state, or opt out.
func (in installation) protection() string {
	var list []string

	for _, name := range []string{"VOLATILE", "PRODUCTION", "DURABILITY", "GATEWAY_NO_TOKEN"} {
		if value := env(pods(in.objects)["shop"], "SEGUE_"+name); value != "" {
			list = append(list, name+"="+value)
		}
	}

	return strings.Join(list, " ")
}

// upgrade is "helm upgrade --reuse-values" to the current chart.
func (in installation) upgrade(set string) installation {
	c := must(loader.Load(chartDir))
	c.Values = in.values

	return in.apply(c, set)
}

func (in installation) deployment() *apps.DeploymentSpec {
	for _, o := range in.objects {
		if d, ok := o.(*apps.Deployment); ok {
			return &d.Spec
		}
	}

	return nil
}

func TestUpgradeKeepsTheSettings(t *testing.T) {
	for from, c := range charts(t) {
		before := install(c, "")
		after := before.upgrade("image.tag=1.0.1,postgres.secretKey=url")
		old, pod := started(before.objects)["shop"], started(after.objects)["shop"]

		checkSelectors(t, pod, after.objects)

		for _, name := range []string{"SEGUE_GATEWAY", "SEGUE_GATEWAY_TOKEN_FILE", "SEGUE_ROLLOUT_GATES", "SEGUE_DURABILITY"} {
			if env(pod, name) != env(old, name) {
				t.Errorf("from %s: %s changes from %q to %q", from, name, env(old, name), env(pod, name))
			}
		}

		if env(pod, "SEGUE_EXPECT") != "" || !reflect.DeepEqual(before.deployment().Selector, after.deployment().Selector) {
			t.Errorf("from %s: the new pods may form a cluster, or the immutable selector changes", from)
		}
	}
}

func TestUpgradeKeepsProduction(t *testing.T) {
	for from, c := range charts(t) {
		installed := install(c, "")

		for _, before := range []installation{installed, installed.upgrade("production=true,gateway.token=true")} {
			for _, after := range []installation{before.upgrade("").upgrade(""), before.apply(must(loader.Load(chartDir)), "")} {
				for _, name := range []string{"SEGUE_PRODUCTION", "SEGUE_CHECKPOINT", "SEGUE_DURABILITY"} {
					if old, got := env(pods(before.objects)["shop"], name), env(pods(after.objects)["shop"], name); got != old {
						t.Errorf("from %s: %s changes from %q to %q", from, name, old, got)
					}
				}
			}
		}
	}
}

func TestUpgradeOfThePreviousRelease(t *testing.T) {
	const (
		volatile, synced = "VOLATILE=true", "PRODUCTION=true DURABILITY=sync"
		advice, open     = "--set production=true", " GATEWAY_NO_TOKEN=true"
	)

	previous := charts(t)["previous"]

	for _, tt := range []struct{ installed, upgrade, want, note string }{
		{"", "", "PRODUCTION=true DURABILITY=async", "is protected"},
		{"", "settings.durability=sync", synced, "is protected"},
		{"postgres.enabled=true", "", synced, "is protected"},
		{"production=true,expect=0", "", "PRODUCTION=true", "set settings.durability"},
		{"production=false", "", volatile, advice},
		{"production=false", "production=auto", volatile, advice},
		{"production=false", "production=true", synced, "is protected"},
		{"expect=0", "", volatile, advice},
		{"expect=0,postgres.enabled=true", "", volatile + " DURABILITY=sync", advice},
		{"expect=0,args={--production}", "", synced, "is protected"},
		{"gateway.token=false", "", volatile + open, advice},
		{"gateway.token=false", "production=true", "DURABILITY=sync" + open, "is protected"},
	} {
		before := install(previous, tt.installed)
		reused := before.upgrade(tt.upgrade)
		repeated := before.apply(must(loader.Load(chartDir)), strings.Trim(tt.installed+","+tt.upgrade, ","))

		for _, in := range []installation{reused, reused.upgrade(""), repeated} {
			if got := in.protection(); got != tt.want || !strings.Contains(in.notes, tt.note) {
				t.Errorf("got %q, want %+v; the notes are:\n%s", got, tt, in.notes)
			}
		}
	}
}

// Pods without a durability would stay unready beside the durable ones.
func TestOptOutKeepsTheDurability(t *testing.T) {
	in := install(must(loader.Load(chartDir)), "").upgrade("production=false").upgrade("")

	if got, want := in.protection(), "VOLATILE=true DURABILITY=sync"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// An upgrade that omits the values of volumes or a database must not form an empty cluster beside their state.
func TestForgottenStorageDoesNotFormAgain(t *testing.T) {
	for _, storage := range []string{"persistence.enabled=true,releases={x}", "postgres.enabled=true", "keepers.replicas=3"} {
		in := install(must(loader.Load(chartDir)), storage).apply(must(loader.Load(chartDir)), "").upgrade("")

		if got := env(started(in.objects)["shop"], "SEGUE_FORM_AGAIN"); got != "" {
			t.Errorf("after %s was omitted, SEGUE_FORM_AGAIN is %q", storage, got)
		}

		if got := env(started(in.upgrade("expect=3").upgrade("expect=auto").objects)["shop"], "SEGUE_FORM_AGAIN"); got != "3" {
			t.Errorf("after %s was given up, SEGUE_FORM_AGAIN is %q, want 3", storage, got)
		}
	}
}

// "helm template" has no cluster, and renders an upgrade as an install unless it gets --is-upgrade.
func TestTemplateRendersThePodsOfAnInstall(t *testing.T) {
	for _, set := range []string{
		accepted, accepted + ",expect=0", accepted + ",gateway.token=false", accepted + ",keepers.replicas=3",
		"postgres.enabled=true", "persistence.enabled=true,releases={x}", "production=false",
	} {
		for _, upgrade := range []bool{false, true} {
			c := must(loader.Load(chartDir))
			release := common.ReleaseOptions{Name: "shop", Namespace: namespace, IsInstall: !upgrade, IsUpgrade: upgrade}
			files := must(engine.Render(c, must(util.ToRenderValues(c, must(strvals.Parse(set)), release, nil))))

			if !reflect.DeepEqual(pods(must(decodeAll(files))), pods(installation{}.apply(c, set).objects)) {
				t.Errorf("with %q and --is-upgrade=%t, the pods differ from those of an install", set, upgrade)
			}
		}
	}
}

func TestOneReleaseDoesNotRestartAnother(t *testing.T) {
	for from, c := range charts(t) {
		for _, storage := range []string{"networkPolicy=true", "persistence.enabled=true", "postgres.enabled=true"} {
			if key, _, _ := strings.Cut(strings.TrimSuffix(storage, "=true"), "."); c.Values[key] == nil {
				continue // the first chart had no such value
			}

			in := install(c, storage+",releases={1.0.0}")

			for _, step := range []struct{ set, stays string }{
				{"releases={1.0.0,1.0.1}", "shop-1-0-0"},
				{"releases[0]=1.0.0,releases[1].tag=1.0.1,releases[1].settings.log-level=debug", "shop-1-0-0"},
				{"releases={1.0.0,1.0.2}", "shop-1-0-0"},
				{"releases={1.0.2}", "shop-1-0-2"},
			} {
				before, ok := pods(in.objects)[step.stays]
				in = in.upgrade(step.set)

				if !ok || !reflect.DeepEqual(before, pods(in.objects)[step.stays]) {
					t.Errorf("from %s with %s: %s restarts %s", from, storage, step.set, step.stays)
				}
			}
		}
	}
}

func TestOnlyEarlierChartsKeepTheirTemplate(t *testing.T) {
	const change = "releases={1.0.0,1.0.1},gateway.enabled=true,postgres.enabled=true"

	for from, c := range charts(t) {
		set := "releases={1.0.0}"
		if c.Values["gateway"] != nil {
			set += ",gateway.enabled=false"
		}

		in := install(c, set)
		changed := func(in installation, workload string) bool {
			return env(pods(in.objects)[workload], "DATABASE_URL") != ""
		}

		both := in.upgrade("releases={1.0.0,1.0.1}").upgrade(change)
		if old, added := changed(both, "shop-1-0-0"), changed(both, "shop-1-0-1"); old != (from == "current") || !added {
			t.Errorf("from %s: the values change the installed workload: %t, and the added one: %t", from, old, added)
		}

		if !changed(in.upgrade("").upgrade(change), "shop-1-0-0") {
			t.Errorf("from %s: a workload that this chart has replaced ignores the values", from)
		}
	}
}

func TestUpgradeWithoutAChangeRestartsNothing(t *testing.T) {
	for _, set := range []string{"", "keepers.replicas=3"} {
		if in := install(must(loader.Load(chartDir)), set); !reflect.DeepEqual(pods(in.objects), pods(in.upgrade("").objects)) {
			t.Errorf("with %q, a pod template changes", set)
		}
	}
}

func TestAutoscalingKeepsThePods(t *testing.T) {
	for from, c := range charts(t) {
		in := install(c, "")

		for _, running := range []int32{3, 7} {
			in.deployment().Replicas = &running
			in = in.upgrade("autoscaled=true")

			if got := in.deployment().Replicas; got == nil || *got != running {
				t.Errorf("from %s: an upgrade does not keep %d replicas", from, running)
			}
		}
	}

	in := install(must(loader.Load(chartDir)), "autoscaled=true")
	if in.upgrade("").upgrade("").deployment().Replicas != nil {
		t.Error("an upgrade adds the replicas, which a rollback would then remove")
	}
}
