//go:build scenarios

package swarm_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

const (
	vaultKind  = "vault"
	damageMark = -1 // no release has this serial
)

// vaults has the expected entries of each account that a restore is checked on, sorted and joined. It has "" for an absent one.
type vaults map[string]string

// The groups of those accounts, by their fate after the backup. Each is a prefix of addresses.
const (
	quietVaults   = vaultKind + "/quiet"
	writtenVaults = vaultKind + "/written"
	damagedVaults = vaultKind + "/damaged" // written, and marked with damageMark
	endedVaults   = vaultKind + "/ended"
	createdVaults = vaultKind + "/created"
	otherAccounts = "plain/bystander" // written, and of another kind
)

func (w *world) group(prefixes ...string) (addresses []string) {
	for _, prefix := range prefixes {
		for i := range min(w.Shards, 3) {
			addresses = append(addresses, fmt.Sprint(prefix, i))
		}
	}

	return addresses
}

func joined(ids []string) string { return strings.Join(slices.Sorted(slices.Values(ids)), " ") }

func (w *world) deposit(v vaults, id string, addresses []string) {
	w.postToAll(addresses, id)

	for _, address := range addresses {
		v[address] = joined(append(strings.Fields(v[address]), id))
	}
}

// A recovery is an operator's way from a damage back to the backup before its rollout.
type recovery struct {
	*world

	ambush        *ambush
	phase         backupPhase
	source        *sighting
	saved, actual vaults
}

// repairDamage damages some accounts after a rollout. It then compares them with the rollout's backup, restores a selection, and
// undoes that.
func (w *world) repairDamage(a *ambush, phase backupPhase) {
	r := &recovery{world: w, ambush: a, phase: phase, actual: vaults{}}

	w.deposit(r.actual, savedEntry, w.group(quietVaults, writtenVaults, damagedVaults, endedVaults, otherAccounts))
	r.saved = maps.Clone(r.actual)

	ro := w.deployNext(a, func() {})

	sources := w.shelves.matching(func(b *sighting) bool { return b.precedes(&ro) })
	if len(sources) == 0 {
		w.fatalf("no backup", "rollout %d has no backup, although there was no fault", ro.Revision)
	}

	r.source = sources[len(sources)-1]
	r.damage()
	w.auditBackups() // waits for the copies

	r.slowDown()

	began := time.Now()

	r.show()
	r.diff()

	span := time.Since(began) + 4*syncTime

	if phase == inDiff {
		w.after(upTo(w.rand, span/2), func() { w.strikeWith(a, pick(w.rand, w.machines...)) })
		r.diff()
		w.relent(a)
		r.check("diff", r.actual)

		return
	}

	r.restoreAndUndo(span)
}

// slowDown makes the work until the next check take some time, so that a blow can hit it.
func (r *recovery) slowDown() {
	if r.Latency == 0 {
		r.slow.Store(new(netip.MustParseAddr(r.networkHost(pick(r.rand, r.machines...)).IP())))
	}
}

func (r *recovery) damage() {
	r.deposit(r.actual, laterEntry, r.group(writtenVaults, damagedVaults, createdVaults, otherAccounts))

	for _, address := range r.group(damagedVaults) {
		r.call(address, markFor{damageMark}, nil)
	}

	r.command("delete "+endedVaults, func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		_, err := c.DeleteProcesses(ctx, admin.DeleteRequest{Kind: vaultKind, Prefix: strings.TrimPrefix(endedVaults, vaultKind+"/")})

		return admin.Rollout{}, err
	})

	for _, address := range r.group(endedVaults) {
		r.actual[address] = ""
	}
}

// use repeats a request for a backup until it succeeds. It returns false if the backup is gone, which the audit must explain.
func (r *recovery) use(what string, b *sighting, request func(context.Context, *admin.Client) error) (found bool) {
	r.command(what, func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		b.readAt = time.Now()

		err := request(ctx, c)
		if err != nil {
			r.notef("%s: %v", what, err)
		}

		found = err == nil || !strings.Contains(err.Error(), "no running node has a backup") || r.onDisk(b.ID)
		if !found {
			return admin.Rollout{}, nil
		}

		return admin.Rollout{}, err
	})

	return found
}

func (r *recovery) show() {
	address := r.group(damagedVaults)[0]

	r.use("show "+address, r.source, func(ctx context.Context, c *admin.Client) error {
		var a plainAccount

		p, err := c.SavedProcess(ctx, admin.SavedProcessRequest{Backup: r.source.ID, Process: address})
		unread := json.Unmarshal(p.State, &a) //nolint:musttag // a state is shown with its field names

		if err == nil && (unread != nil || a.Size != 1 || a.Entries[savedEntry] != entry{1, r.release.version}) {
			r.violatef("show", "the backup has %s as %s: %s", address, p.State, p.Reason)
		}

		return err
	})
}

// diff requires the exact differences. After a blow, a process may also be unknown.
func (r *recovery) diff() {
	var d admin.Diff

	request := admin.DiffRequest{BeforeRollout: r.source.Occasion.Rollout, Kinds: []string{vaultKind}}

	if !r.use("diff", r.source, func(ctx context.Context, c *admin.Client) (err error) {
		d, err = c.DiffBackup(ctx, request, nil)

		return err
	}) {
		return
	}

	r.awaitHealed()
	r.await("the review of losses", func() error {
		return r.ask(func(ctx context.Context, c *admin.Client, _ admin.Status) error { return r.reviewLosses(ctx, c) })
	})

	got := map[string]admin.Change{}
	for _, p := range d.Processes {
		got[p.Process] = p.Change
	}

	for prefix, want := range map[string]admin.Change{
		quietVaults: "", writtenVaults: admin.ChangeState, damagedVaults: admin.ChangeState, endedVaults: admin.ChangeEnded, createdVaults: admin.ChangeCreated,
	} {
		for _, address := range r.group(prefix) {
			if c := got[address]; c != want && (c != admin.ChangeUnknown || !r.ambush.outage) {
				r.oracle.doubt("diff", r.step.began, fmt.Sprintf("%s is %q, want %q", address, c, want), address)
			}
		}
	}
}

// drawSelection returns a request and the accounts that it changes or replaces.
func (r *recovery) drawSelection() (admin.KeptRestoreRequest, []string) {
	saved := r.group(quietVaults, writtenVaults, damagedVaults, endedVaults)

	switch r.rand.IntN(4) {
	case 0:
		keys := shuffled(r.rand, saved)[:len(saved)/2]

		return admin.KeptRestoreRequest{Keys: keys}, keys
	case 1:
		return admin.KeptRestoreRequest{Changed: []string{vaultKind + ".Mark"}}, r.group(damagedVaults)
	case 2:
		return admin.KeptRestoreRequest{Kinds: []string{vaultKind}}, saved
	}

	return admin.KeptRestoreRequest{Kinds: []string{vaultKind}, RemoveCreated: true}, slices.Concat(saved, r.group(createdVaults))
}

// restoreAndUndo writes to the other accounts between the two, since the undo must leave them alone as well.
func (r *recovery) restoreAndUndo(span time.Duration) {
	request, selected := r.drawSelection()
	before := maps.Clone(r.actual)

	switch r.phase {
	case inRestoreBackup:
		r.arm(r.ambush, whileWriting, 0)
	case inRestore:
		r.armRestore(r.ambush, span)
	case inRolloutBackup, inScheduledBackup, inHandOver, inDiff, inUndo:
	}

	undo, done := r.restoreKept("restore", r.source, request)
	if r.phase != inUndo {
		r.relent(r.ambush)
	}

	if !done {
		r.checkEither("restore", selected, r.saved)

		return
	}

	for _, address := range selected {
		r.actual[address] = r.saved[address]
	}

	r.check("restore", r.actual)

	if undo == nil {
		return
	}

	others := slices.DeleteFunc(r.group(writtenVaults, otherAccounts), func(a string) bool { return slices.Contains(selected, a) })
	r.deposit(r.actual, "latest", others)

	if r.phase == inUndo {
		r.slowDown()
		r.armRestore(r.ambush, span)
	}

	_, done = r.restoreKept("undo the restore", undo, admin.KeptRestoreRequest{All: true, RemoveCreated: true})
	r.relent(r.ambush)

	if !done {
		r.checkEither("undo", selected, before)

		return
	}

	for _, address := range selected {
		r.actual[address] = before[address]
	}

	r.check("undo", r.actual)
}

// restoreKept repeats a restore until it succeeds or its backup is gone. It returns the backup that undoes it, or nil if the
// restore has reported that there is none.
func (r *recovery) restoreKept(what string, from *sighting, request admin.KeptRestoreRequest) (undo *sighting, done bool) {
	var (
		result   admin.PartialRestore
		attempts int
	)

	request.Backup = from.ID
	began, completed := time.Now(), r.completedRestores()

	r.promptly(r.ambush, what, func() {
		done = r.use(fmt.Sprintf("%s: %+v", what, request), from, func(ctx context.Context, c *admin.Client) error {
			attempts++

			restored, err := c.RestoreKept(ctx, request, nil)
			if err == nil {
				result = *restored.Partial
				r.notef("restored %+v", result)
			} else if attempts > 1 && errors.Is(err, segue.ErrRefused) && strings.Contains(err.Error(), "no process differs") {
				result.NoUndo, err = err.Error(), nil // an earlier attempt must have finished the work
			}

			return err
		})
	})

	taken := r.shelves.matching(func(b *sighting) bool {
		return b.Occasion.Reason == string(admin.BeforeRestore) && !b.seen.Before(began)
	})
	for _, b := range taken {
		b.readAt = time.Now() // a repeated attempt reads it
	}

	if i := slices.IndexFunc(taken, func(b *sighting) bool { return b.ID == result.Undo }); i >= 0 {
		if r.completedRestores() > completed+1 { // the response to a complete restore was lost, so this was a second one
			i = 0
		}

		return taken[i], done
	}

	if done && (result.NoUndo == "" || !r.ambush.struck || (attempts == 1 && !r.shelves.skippedSince(began))) {
		r.violatef("no backup", "the restore has no backup on any disk: %+v", result)
	}

	return nil, done
}

// completedRestores counts the restores that a node has logged as complete.
func (w *world) completedRestores() int {
	w.journal.mu.Lock()
	defer w.journal.mu.Unlock()

	return bytes.Count(w.journal.log.Bytes(), []byte(" complete=true"))
}

// check requires the given entries, and that every account answers, which a staged one does not.
func (r *recovery) check(rule string, want vaults) {
	r.slow.Store(nil)

	for _, entries := range slices.Compact(slices.Sorted(maps.Values(want))) {
		group := slices.DeleteFunc(slices.Sorted(maps.Keys(want)), func(address string) bool { return want[address] != entries })
		r.checkProbes(fmt.Sprintf("%s (want %q)", rule, entries), group, !r.ambush.outage, func(counts map[string]int, _ bool) bool {
			return hasOnly(counts, entries)
		})
	}
}

// checkEither is [recovery.check] after a restore that has lost its backup, and may have replaced some of the selected accounts.
func (r *recovery) checkEither(rule string, selected []string, restored vaults) {
	r.slow.Store(nil)

	for _, address := range slices.Sorted(maps.Keys(r.actual)) {
		r.checkProbes(rule, []string{address}, !r.ambush.outage, func(counts map[string]int, _ bool) bool {
			return hasOnly(counts, r.actual[address]) || (slices.Contains(selected, address) && hasOnly(counts, restored[address]))
		})
	}
}

func hasOnly(counts map[string]int, entries string) bool {
	var ids []string
	for id, count := range counts {
		ids = append(ids, slices.Repeat([]string{id}, count)...)
	}

	return joined(ids) == entries
}
