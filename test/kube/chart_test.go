//go:build container

package kube_test

import (
	"encoding/json"
	"io"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/node"
)

// An object has the fields of a Deployment, StatefulSet, Service or ConfigMap that the replay uses.
type object struct {
	Kind     string
	Metadata struct{ Name string }
	Data     map[string]string
	Spec     struct {
		Replicas int
		Strategy struct {
			RollingUpdate struct{ MaxSurge, MaxUnavailable json.RawMessage }
		}
		Template struct{ Spec podSpec }

		PublishNotReadyAddresses bool
		Ports                    []struct{ TargetPort string }
	}
}

type podSpec struct {
	TerminationGracePeriodSeconds int
	SecurityContext               struct{ RunAsUser, RunAsGroup, FSGroup int }
	Containers                    []container
	Volumes                       []volume
}

type volume struct {
	Name   string
	Secret *struct{ DefaultMode os.FileMode }
}

type container struct {
	Image string
	Env   []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef        struct{ FieldPath string }
			ConfigMapKeyRef struct{ Name, Key string }
		}
	}
	Ports []struct {
		Name          string
		ContainerPort int
	}
	StartupProbe, LivenessProbe, ReadinessProbe probe

	Lifecycle struct {
		PreStop struct{ Sleep struct{ Seconds int } }
	}
	Resources       struct{ Limits struct{ Memory string } }
	SecurityContext struct{ ReadOnlyRootFilesystem bool }
	VolumeMounts    []struct {
		Name, MountPath string
		ReadOnly        bool
	}
}

type probe struct {
	HTTPGet                                         struct{ Path, Port string }
	PeriodSeconds, TimeoutSeconds, FailureThreshold int
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

func (c *container) port(name string) string {
	for _, p := range c.Ports {
		if p.Name == name {
			return strconv.Itoa(p.ContainerPort)
		}
	}

	return ""
}

// environ resolves the variables; fields has the values of the downward API.
func (c *container) environ(fields map[string]string) []string {
	var environ []string
	for _, e := range c.Env {
		environ = append(environ, e.Name+"="+e.Value+fields[e.ValueFrom.FieldRef.FieldPath])
	}

	return environ
}

const gatewayToken = "token-of-the-replay"

// render runs Helm's engine on the chart, for "helm install" or "helm upgrade".
func render(t *testing.T, upgrade bool, values ...string) []object {
	t.Helper()

	args := append([]string{
		"-name=counters", "-upgrade=" + strconv.FormatBool(upgrade), "../../deploy/helm/segue",
		"production=true,settings.durability=async", // the replay has no cluster in which an upgrade could look them up
		"gateway.token=false,env[0].name=SEGUE_GATEWAY_TOKEN,env[0].value=" + gatewayToken,
	}, values...)

	var objects []object
	if err := json.Unmarshal([]byte(run(t, program(t, "chartcheck"), args...)), &objects); err != nil { //nolint:musttag // names match, ignoring case
		t.Fatal(err)
	}

	resolveConfigMaps(objects)

	return objects
}

// resolveConfigMaps fills in the variables that refer to a ConfigMap.
func resolveConfigMaps(objects []object) {
	data := map[string]map[string]string{}

	for _, o := range objects {
		if o.Kind == "ConfigMap" {
			data[o.Metadata.Name] = o.Data
		}
	}

	for _, o := range objects {
		for _, c := range o.Spec.Template.Spec.Containers {
			for i, e := range c.Env {
				c.Env[i].Value += data[e.ValueFrom.ConfigMapKeyRef.Name][e.ValueFrom.ConfigMapKeyRef.Key]
			}
		}
	}
}

// A node accepts the environment of every workload, and the pod fits the resulting settings.
func TestChartSettings(t *testing.T) {
	t.Parallel()

	reference, err := os.ReadFile("../../docs/reference/settings.md")
	if err != nil {
		t.Fatal(err)
	}

	for _, o := range append(render(t, false), render(t, false, "keepers.replicas=3")...) {
		spec := o.Spec.Template.Spec
		if len(spec.Containers) == 0 {
			continue
		}

		name, c := o.Metadata.Name, spec.Containers[0]

		cfg, err := node.LoadConfig(nil, c.environ(nil), io.Discard)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}

		for _, e := range c.Env {
			if strings.HasPrefix(e.Name, "SEGUE_") && !strings.Contains(string(reference), "`"+e.Name+"`") {
				t.Errorf("%s sets %s, which is not a setting", name, e.Name)
			}
		}

		for port, addr := range map[string]string{"gossip-tcp": cfg.Bind, "gossip-udp": cfg.Bind, "ops": cfg.Ops, "gateway": cfg.Gateway} {
			if _, want, _ := strings.Cut(addr, ":"); c.port(port) != want {
				t.Errorf("%s: port %s is %q, but the node listens on %q", name, port, c.port(port), addr)
			}
		}

		if stop := node.DefaultDrainTimeout + seconds(c.Lifecycle.PreStop.Sleep.Seconds); seconds(spec.TerminationGracePeriodSeconds) <= stop {
			t.Errorf("%s is killed after %d s, but a stop takes up to %v", name, spec.TerminationGracePeriodSeconds, stop)
		}
	}
}
