//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node"
)

const (
	majorStep  = "major version"
	retireStep = "retire old steps"
)

// withVersions appends a major version or a rewrite to some seeds, which keeps the steps of known seeds.
func withVersions(p plan) plan {
	r := rand.New(rand.NewPCG(p.seed, 1<<49))
	s := step{action: pick(r,
		action{name: majorStep, run: (*world).majorVersion},
		action{name: retireStep, run: (*world).retireSteps, applies: setup.durable})}

	if chance(r, 80) {
		s.fault = drawFault(r, faults())
	}

	if chance(r, 12) && !p.steps[len(p.steps)-1].last {
		p.steps = append(p.steps, s)
	}

	return p
}

// A match records the major version that ran each move.
type (
	match struct {
		Moves section.Map[int, entry]
	}
	makeMove  struct{ ID int }
	listMoves struct{}
	moveList  struct{ Moves map[int]entry }
)

func (w *world) withMatchKind(r *run, kinds []node.Kind) []node.Kind {
	if !slices.ContainsFunc(w.plan.steps, func(s step) bool { return s.name == majorStep }) {
		return kinds
	}

	state := schema.MustDefine[match]("match", 1)
	if r.release.major {
		state = schema.MustDefine[match]("match", 2, schema.Was[match](1), schema.Restart(1, "The rules have changed."))
	}

	return append(kinds, node.NewKind(state, w.mirrorOption(),
		node.On("move", func(_ *node.Turn, s *match, m makeMove) (entry, error) {
			e, _ := s.Moves.Get(m.ID)
			e = entry{Count: e.Count + 1, Version: int(state.Head())}
			s.Moves.Set(m.ID, e)

			return e, nil
		}),
		node.Query("list", func(_ *node.Turn, s *match, _ listMoves) (moveList, error) {
			return moveList{maps.Collect(s.Moves.All())}, nil
		})))
}

// A move is one that a major version has acknowledged.
type move struct {
	address     string
	id, version int
	at          time.Time
}

const matches = 8

// playMatches makes moves until stop is called. Half of the matches get only one.
func (w *world) playMatches() (stop func() []move) {
	var (
		moves []move
		group sync.WaitGroup
	)

	ctx, cancel := context.WithCancel(w.t.Context())

	group.Go(func() {
		for id := 0; id < 200 && clock.Pause(ctx, 100*time.Millisecond); id++ {
			address := fmt.Sprint("match/", id%(matches/2))
			if id < matches {
				address = fmt.Sprint("match/", id)
			}

			w.through(ctx, func(ctx context.Context, n *node.Node) error {
				e, err := node.CallOnce[entry](ctx, n, fmt.Sprint(id), address, makeMove{id})
				if err == nil {
					moves = append(moves, move{address, id, e.Version, time.Now()})
				}

				return err
			})
		}
	})

	return func() []move {
		cancel()
		group.Wait()

		return moves
	}
}

// majorVersion crosses a Restart step of matches. The version that remains must have exactly its own moves.
func (w *world) majorVersion() {
	w.releases++
	to := release{serial: w.releases, version: w.release.version + w.rand.IntN(2), storage: w.release.storage, major: true}

	stop := w.playMatches()
	defer stop()

	w.sleep(mirrorDelay)

	if old := w.machines; (w.durable() || w.Checkpoint) && chance(w.rand, 25) {
		w.reboot(func() {
			w.release = to
			for _, m := range old {
				m.release = to
			}

			w.mayStrike(1)
		})
	} else {
		added := w.provision(w.Nodes, to)
		w.sleep(mirrorDelay)

		switch {
		case w.plan.seed%3 == 0:
			added = w.rollBackUnasked(to, added)
		case w.plan.seed%3 == 1 && w.release.storage == shared:
			w.restartUnconsented(old, added)
		}

		w.adopt(w.roll(to, pick(w.rand, finish, finish, undo, abort)), to, old, added)
	}

	w.awaitHealed()
	w.settle()
	w.sleep(6 * time.Second) // the other version's states are deleted

	moves := stop()
	for i := range matches {
		w.auditMatch(fmt.Sprint("match/", i), moves)
	}
}

// rollBackUnasked causes a rollback by stopping the nodes of a baking major version, and returns their replacements. No
// operator has consented to lose that version's moves in the match, so the audit requires them if the next rollout completes.
func (w *world) rollBackUnasked(to release, added []*machine) []*machine {
	later := w.step.fault
	w.step.fault = nil

	revision := w.startRollout(to, true)
	w.awaitPhase(revision, admin.Baking)
	w.sleep(time.Second)
	w.retireAll(added)
	w.awaitPhase(revision, admin.RolledBack)
	w.sleep(6 * time.Second) // time for a sweep

	added = w.provision(w.Nodes, to)
	w.sleep(mirrorDelay)
	w.step.fault = later

	return added
}

// restartUnconsented stops all nodes while a major version waits for consent, and starts that version first. The audit requires
// the old version's moves if the rollout is then undone.
func (w *world) restartUnconsented(old, added []*machine) {
	w.audience.shutOut.Store(true)
	defer w.audience.shutOut.Store(false)

	w.stop(w.machines...)
	w.start(added...)
	w.sleep(2 * fenceAfter)
	w.start(old...)
	w.awaitReady(old...)
}

// lacksConsent reports whether a node is rightly unready, because the other major version is in service.
func (w *world) lacksConsent(m *machine, unready error) bool {
	return m.release.major != w.release.major && needsConsent(unready)
}

func needsConsent(err error) bool {
	return err != nil && strings.Contains(err.Error(), "--accept-restart match")
}

func (w *world) auditMatch(address string, moves []move) {
	var got moveList

	w.await(address, func() error {
		err := w.aside(callTimeout, func(ctx context.Context) error {
			return w.through(ctx, func(ctx context.Context, n *node.Node) (err error) {
				got, err = node.Call[moveList](ctx, n, address, listMoves{})

				return err
			})
		})
		if err == nil || errors.Is(err, segue.ErrNotFound) {
			return nil
		}

		return errors.Join(err, w.healthy())
	})

	want := entry{Count: 1, Version: 1}
	if w.release.major {
		want.Version = 2
	}

	for id, e := range got.Moves {
		if e != want {
			w.violatef(majorStep, "move %d of %s is %+v, want %+v", id, address, e, want)
		}
	}

	for _, m := range moves {
		if _, ok := got.Moves[m.id]; !ok && m.address == address && m.version == want.Version {
			w.oracle.doubt("lost write", m.at, fmt.Sprintf("%s lacks move %d", address, m.id), address)
		}
	}
}

// retireSteps rewrites the store after a schema change. A release without any steps must then read it.
func (w *world) retireSteps() {
	fault := w.step.fault
	w.step.fault = nil

	w.releases++
	w.rollout(release{serial: w.releases, version: w.release.version + 1, storage: w.release.storage}, finish)

	w.step.fault = fault
	w.mayStrike(1)
	w.command("rewrite", func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		_, err := c.Rewrite(ctx, admin.RewriteRequest{Rate: 10}, nil)

		return admin.Rollout{}, err
	})
	w.awaitHealed()
	w.settle()
	w.command("count stored versions", func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		report, err := c.StoredVersions(ctx)
		outdated := slices.ContainsFunc(report.Kinds, func(k admin.StoredKind) bool { return k.Needed != k.Head })

		return admin.Rollout{}, errors.Join(err, unless(!outdated, "they are %+v", report))
	})

	w.reboot(func() {
		w.releases++
		w.release.serial, w.release.oldest = w.releases, w.release.version

		for _, m := range w.machines {
			m.release = w.release
		}
	})
}
