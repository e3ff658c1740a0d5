//go:build scenarios

package swarm_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// halfChange is added to the size of an account before its handler fails. Any read would show it.
const halfChange = 1 << 30

const panickingAccount = "sectioned/poisoned"

// panicAndReboot requires that a panic poisons an account only if that has no copy, and costs no write.
func (w *world) panicAndReboot() {
	w.create(panickingAccount)

	if w.mirrored() {
		w.awaitMirrors()
	}

	w.call(panickingAccount, panicNow{}, segue.ErrPoisoned)
	w.reboot(func() {})
	w.resumePoisoned([]string{panickingAccount}, func(string) bool { return !w.durable() && !w.Mirrors })
}

func (s setup) mirrored() bool { return s.Mirrors && s.Nodes > 1 }

// awaitMirrors waits until each shard that has a process also has its mirror.
func (w *world) awaitMirrors() {
	w.sleep(mirrorDelay)
	w.settle()
}

// resumePoisoned reads accounts. Those that are poisoned must have lacked a copy, and the status must
// count them. The operator then corrects them.
func (w *world) resumePoisoned(accounts []string, lackedCopy func(address string) bool) {
	poisoned := slices.DeleteFunc(slices.Clone(accounts), func(address string) bool { return !w.isPoisoned(address) })
	if len(poisoned) == 0 {
		return
	}

	for _, address := range poisoned {
		if !lackedCopy(address) {
			w.fatalf("needless poison", "%s is poisoned, although it had a good copy at each panic", address)
		}
	}

	w.await(fmt.Sprint("the status to count ", poisoned), func() error {
		return w.ask(func(_ context.Context, _ *admin.Client, s admin.Status) error {
			reported := slices.ContainsFunc(s.Reasons, func(r string) bool { return strings.HasSuffix(r, "poisoned by a panic") })

			return unless(reported && s.Health != admin.Healthy && s.Trouble.Poisoned == uint64(len(poisoned)), "it is %s: %q", s.Health, s.Reasons)
		})
	})

	for _, address := range poisoned {
		w.resume(address)
	}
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

// resume takes the half change out of a poisoned account, as the runbook says.
func (w *world) resume(address string) {
	process, err := segue.ParseAddress(address)
	w.must(err)

	w.command("resume "+address, func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		d, err := c.GetProcess(ctx, process)
		if err != nil || d.Condition != admin.ConditionPoisoned { // the reply to an earlier put may have been lost
			return admin.Rollout{}, err
		}

		state, err := withoutHalfChange(d.State)
		if err != nil {
			w.violatef("discarded state", "%s (%s): %v", address, d.Reason, err)

			return admin.Rollout{}, err
		}

		_, err = c.PutProcess(ctx, admin.PutRequest{Process: address, State: state, ETag: d.ETag, SchemaVersion: d.SchemaVersion})

		return admin.Rollout{}, err
	})
}

func withoutHalfChange(state json.RawMessage) (json.RawMessage, error) {
	var fields map[string]json.RawMessage

	if err := json.Unmarshal(state, &fields); err != nil {
		return nil, err
	}

	size, err := strconv.Atoi(string(fields["Size"]))
	if err != nil || size < halfChange {
		return nil, fmt.Errorf("its size %q is not the one at the panic", fields["Size"])
	}

	fields["Size"] = json.RawMessage(strconv.Itoa(size - halfChange))

	return json.Marshal(fields)
}
