package main

import (
	"fmt"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/v2/loader"
	core "k8s.io/api/core/v1"
)

// published lists each port of the client Service with the container's port behind it, and then HTTP_ADDR.
func (in installation) published() string {
	var list []string

	pod := pods(in.objects)["shop"]

	ports := map[string]int32{}
	for _, p := range pod.Spec.Containers[0].Ports {
		ports[p.Name] = p.ContainerPort
	}

	for _, o := range in.objects {
		if s, ok := o.(*core.Service); ok && s.Name == "shop" {
			for _, p := range s.Spec.Ports {
				list = append(list, fmt.Sprintf("%d>%d", p.Port, ports[p.TargetPort.StrVal]))
			}
		}
	}

	return strings.TrimSpace(strings.Join(append(list, env(pod, "HTTP_ADDR")), " "))
}

func TestRoutesArePublished(t *testing.T) {
	const web = "ports[0].name=web,ports[0].port=80,ports[0].containerPort="

	for _, tt := range []struct{ install, upgrade, want string }{
		{"", "", "80>8080 8000>7952"},
		{"gateway.enabled=false", "", ""},
		{"", "gateway.enabled=false", ""},
		{"service.port=8000", "", "8000>8080"},
		{"service.port=8080," + web + "7952", "", "80>7952 8080>8080"},
		{"gateway.enabled=false," + web + "7952,env[0].name=HTTP_ADDR,env[0].value=:7952", "", "80>7952 :7952"},
		{"gateway.enabled=false," + web + "8080", "", "80>8080"},
		{"gateway.enabled=false,env[0].name=HTTP_ADDR,env[0].value=:9000", "", ":9000"},
		{"ports[0].name=routes,ports[0].port=81,ports[0].containerPort=9000", "", "81>9000 80>8080"},
	} {
		if got := install(must(loader.Load(chartDir)), tt.install).upgrade(tt.upgrade).upgrade("").published(); got != tt.want {
			t.Errorf("got %q, want %+v", got, tt)
		}
	}
}

// An installation may have avoided the gateway's port in its values or its image, or keep its routes on loopback.
func TestUpgradeKeepsOwnRoutes(t *testing.T) {
	const web = "ports[0].name=web,ports[0].port=8000,ports[0].containerPort=8000"

	for from, c := range charts(t) {
		if c.Values["ports"] == nil {
			continue // that chart had no such value
		}

		for _, set := range []string{
			web, web + ",env[0].name=HTTP_ADDR,env[0].value=:8000", "env[0].name=HTTP_ADDR,env[0].value=:7952",
			"gateway.enabled=false", "gateway.enabled=false," + web + ",ports[0].containerPort=7952",
		} {
			if in := install(c, set); in.upgrade("").published() != in.published() {
				t.Errorf("from %s with %s: %q becomes %q", from, set, in.published(), in.upgrade("").published())
			}
		}
	}
}
