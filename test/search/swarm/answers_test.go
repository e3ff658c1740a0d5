//go:build scenarios

package swarm_test

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// Releases from this serial on count entries wrongly.
const firstWrongSerial = 1000

type (
	countEntries struct{}
	entryCount   struct{ N int }
)

// comparesAnswers reports whether the seed's rollouts have the gate "answers".
func (w *world) comparesAnswers() bool { return w.plan.seed%4 >= 2 && !w.App.Alone }

// gates returns those of a rollout.
func (w *world) gates() []string {
	if !w.comparesAnswers() {
		return nil
	}

	return []string{admin.GateAnswers}
}

// withAnswers lets rehearsals run the writes of accounts, which the oracle would find if they took
// effect, and adds the query that wrong releases get wrong.
func (w *world) withAnswers(r *run, kinds []node.Kind) []node.Kind {
	for i := range kinds {
		switch k := &kinds[i]; k.Name() {
		case "plain":
			addCount[plainAccount](w, r, k)
		case "sectioned":
			addCount[sectionedAccount](w, r, k)
		}
	}

	return kinds
}

func addCount[S any, P interface {
	*S
	account
}](w *world, r *run, k *node.Kind) {
	node.Pure()(k)
	node.Query("count", func(t *node.Turn, s *S, _ countEntries) (entryCount, error) {
		size, _ := P(s).head()
		if r.release.serial < firstWrongSerial {
			return entryCount{*size}, nil
		}

		if t.Token() != (segue.Token{}) { // not a copy
			w.violatef("wrong answer", "%s served %s", r.name, t.Address())
		}

		return entryCount{*size + 1}, nil
	})(k)
}

// wrongRelease has the gate reject a release. A fault may then leave state on its nodes, which must
// not serve it.
func (w *world) wrongRelease() {
	if w.oracle.hasLosses() { // they may have left no account to compare
		w.postToAll([]string{fmt.Sprint("plain/witness", w.releases)}, savedEntry)
	}

	w.releases++
	to := release{serial: firstWrongSerial + w.releases, version: w.release.version + w.rand.IntN(2), storage: w.release.storage}
	added := w.provision(w.Nodes, to)
	w.awaitReady(added...)

	request := admin.StartRequest{To: to.String(), Gates: w.gates(), RequestID: fmt.Sprint("wrong-", to)}

	// The refusal records a rollout, which the repeated request returns.
	ro := w.command(fmt.Sprint("roll out the wrong release ", to), func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		return c.StartRollout(ctx, request)
	})
	if r := ro.Ledger.Answers; r == nil || r.Verdict != admin.AnswersFail {
		w.fatalf("wrong answer", "the gate let release %s through: %+v", to, r)
	}

	w.awaitPhase(ro.Revision, admin.RolledBack)
	w.mayStrike(2)
	w.sleep(2 * time.Second)
	w.awaitHealed()

	for _, address := range w.clients.accounts {
		w.aside(200*time.Millisecond, func(ctx context.Context) error { // it may fail, but not be wrong
			return w.through(ctx, func(ctx context.Context, n *node.Node) error {
				_, err := node.Call[entryCount](ctx, n, address, countEntries{})

				return err
			})
		})
	}

	w.retireAll(added)
}

// rightlyRejected reports whether a node of a wrong release is unready because of the gate, as after a restart.
func rightlyRejected(m *machine, unready error) bool {
	return m.release.serial > firstWrongSerial && strings.Contains(unready.Error(), "failed the gate answers")
}
