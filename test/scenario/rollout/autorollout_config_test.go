//go:build scenarios || postgres

package rollout_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

func revised(cfg node.Config, revision string) node.Config {
	cfg.ConfigRevision = revision

	return cfg
}

func TestWrongSettingIsRolledBackWithoutHooks(t *testing.T) {
	simulateDeployment(t, replicas, func(d *deployment) {
		var j journal

		d.template = revised(j.hooked(erring("1.0.0", always), succeed), "wrong")
		d.awaitPhase(admin.RolledBack)
		d.run(2 * time.Second)

		for _, p := range d.readyPods() {
			if p.cfg.ConfigRevision != "" {
				d.t.Errorf("%s is ready", p.Name())
			}
		}

		d.writesPerTick = 1
		d.deploy(revised(j.hooked(good("1.0.0"), succeed), "right"))
		d.checkLedger("1.0.0>1.0.0+cfg.wrong rolled_back", "1.0.0>1.0.0+cfg.right completed")

		if calls := j.list(); len(calls) > 0 {
			d.t.Errorf("hooks ran: %+v", calls)
		}
	})
}

func TestUndoAcrossAChangeOfConfiguration(t *testing.T) {
	simulateDeployment(t, replicas, func(d *deployment) {
		var j journal

		t := d.t
		next := j.hooked(good("1.1.0"), succeed)
		next.RolloutHooks.AfterFinalize = node.RolloutHook{}

		d.writesPerTick = 1
		d.template = revised(next, "a")
		d.awaitPhase(admin.Gating)

		if got, err := d.operator().AllowRelease(t.Context(), "1.1.0"); err != nil || got.Release != "1.1.0+cfg.a" {
			t.Errorf("AllowRelease() = %+v, %v, want the only configuration", got, err)
		}

		d.finish()
		d.awaitPhase(admin.Completed)
		d.template = revised(next, "b")
		d.awaitPhase(admin.Gating)

		if _, err := d.operator().AllowRelease(t.Context(), "1.1.0"); !errors.Is(err, segue.ErrRefused) || !strings.Contains(err.Error(), "1.1.0+cfg.b") {
			t.Errorf("AllowRelease() = %v, want a choice of configurations", err)
		}

		d.finish()
		d.deploy(good("1.0.0"))

		if ro := d.awaitHooks("after_rollback succeeded 1"); ro.Undoes != 1 {
			t.Errorf("the last rollout undoes %d, want 1", ro.Undoes)
		}

		if calls := j.list(); len(calls) != 2 || calls[0].Release != "1.1.0" || calls[1].Release != "1.1.0" {
			t.Errorf("calls = %+v, want two for version 1.1.0", calls)
		}
	})
}
