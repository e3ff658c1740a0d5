//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"strings"

	"github.com/segue-cluster/segue"
)

// halfChange is added to the size of an account before its handler fails. Any read would show it.
const halfChange = 1 << 30

const panickingAccount = "sectioned/poisoned"

// panicAndReboot requires that a panic poisons no account, and costs no write.
func (w *world) panicAndReboot() {
	w.create(panickingAccount)

	if w.mirrored() {
		w.awaitMirrors()
	}

	w.call(panickingAccount, panicNow{}, segue.ErrPoisoned)
	w.reboot(func() {})

	if w.isPoisoned(panickingAccount) {
		w.fatalf("poison", "%s is poisoned, although its turn should have been undone", panickingAccount)
	}
}

func (s setup) mirrored() bool { return s.Mirrors && s.Nodes > 1 }

// awaitMirrors waits until each shard that has a process also has its mirror.
func (w *world) awaitMirrors() {
	w.sleep(mirrorDelay)
	w.settle()
}

func (w *world) isPoisoned(address string) (poisoned bool) {
	w.await("an answer of "+address, func() error {
		err := w.aside(callTimeout, func(ctx context.Context) error { return w.read(ctx, address) })

		poisoned = errors.Is(err, segue.ErrPoisoned) && strings.Contains(err.Error(), "panicked") // not parked
		if err == nil || poisoned {
			return nil
		}

		return errors.Join(err, w.healthy())
	})

	return poisoned
}
