//go:build scenarios || postgres

package rollout_test

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue/admin"
)

func TestResourcesSettingAddsTheGate(t *testing.T) {
	for name, c := range map[string]struct{ gates, want []string }{
		"default": {nil, []string{"errors", "latency", "resources"}},
		"listed":  {[]string{"resources=1GiB"}, []string{"resources=1GiB"}},
		"none":    {[]string{}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			simulateDeployment(t, 1, func(d *deployment) {
				d.template = good("1.1.0")
				d.template.Rollout.Gates = c.gates
				d.template.Rollout.Resources = true

				if got := d.await("started", func(admin.Rollout) bool { return true }).Gates; !slices.Equal(got, c.want) {
					d.t.Errorf("gates = %q, want %q", got, c.want)
				}
			})
		})
	}
}
