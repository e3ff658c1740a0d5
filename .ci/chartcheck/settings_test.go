package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
)

// A node accepts the environment of every workload, and the pod fits the resulting settings.
func TestNodeAcceptsTheEnvironment(t *testing.T) {
	reference, err := os.ReadFile("../../docs/reference/settings.md")
	if err != nil {
		t.Fatal(err)
	}

	loader := filepath.Join(t.TempDir(), "loadconfig")

	build := exec.CommandContext(t.Context(), "go", "-C", "../..", "build", "-o", loader, ".ci/chartcheck/testdata/loadconfig.go")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	// The token is in a variable, because the Secret's file does not exist here.
	const token = "env[0].name=SEGUE_GATEWAY_TOKEN,env[0].value=token-of-the-test"

	for _, values := range []string{token, token + ",keepers.replicas=3", "", "production=false,keepers.replicas=3"} {
		for name, pod := range started(render(t, false, "gateway.token=false", values)) {
			t.Run(name+"/"+values, func(t *testing.T) {
				for _, e := range pod.Spec.Containers[0].Env {
					if strings.HasPrefix(e.Name, "SEGUE_") && !strings.Contains(string(reference), "`"+e.Name+"`") {
						t.Errorf("%s is not a setting", e.Name)
					}
				}

				checkFit(t, pod.Spec, loadConfig(t, loader, pod.Spec.Containers[0]))
			})
		}
	}
}

func loadConfig(t *testing.T, loader string, c core.Container) map[string]string {
	t.Helper()

	cmd := exec.CommandContext(t.Context(), loader)
	cmd.Stderr = t.Output()

	for _, e := range c.Env {
		cmd.Env = append(cmd.Env, e.Name+"="+e.Value)
	}

	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}

	var settings map[string]string
	if err := json.Unmarshal(out, &settings); err != nil {
		t.Fatal(err)
	}

	return settings
}

func checkFit(t *testing.T, spec core.PodSpec, settings map[string]string) {
	t.Helper()

	c := spec.Containers[0]

	ports := map[string]string{}
	for _, p := range c.Ports {
		ports[p.Name] = strconv.Itoa(int(p.ContainerPort))
	}

	for port, setting := range map[string]string{"gossip-tcp": "bind", "gossip-udp": "bind", "ops": "ops", "gateway": "gateway"} {
		if _, want, _ := strings.Cut(settings[setting], ":"); ports[port] != want {
			t.Errorf("port %s is %q, but the node listens on %q", port, ports[port], settings[setting])
		}
	}

	stop, err := time.ParseDuration(settings["drain-timeout"])
	if err != nil {
		t.Fatal(err)
	}

	if c.Lifecycle != nil {
		stop += time.Duration(c.Lifecycle.PreStop.Sleep.Seconds) * time.Second
	}

	if grace := time.Duration(*spec.TerminationGracePeriodSeconds) * time.Second; grace <= stop {
		t.Errorf("the pod is killed after %v, but a stop takes up to %v", grace, stop)
	}
}
