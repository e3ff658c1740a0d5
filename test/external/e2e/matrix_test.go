//go:build e2e

package e2e_test

import (
	"fmt"
	"testing"

	"github.com/segue-cluster/segue/admin"
)

// name says who is killed when.
func (k kill) name() string {
	v, l := string(k.victim), string(k.leads)

	switch {
	case v == l:
		l = "leads"
	case l == "":
		l = "another leads"
	default:
		l += " leads"
	}

	if v == "" {
		v, l = "leader", "is neither"
	}

	if k.newer == 1 {
		l += ", the only one"
	}

	return fmt.Sprintf("%s/%s, %s", k.at, v, l)
}

// steps are all at which a node is killed.
var steps = []step{opening, ready, flipping, executing, flipped, committing, owner, forwarding, aborting}

// ofSource says what may become of the processes of a session whose source is
// killed, as in docs/internals/failures.md. Before anything is flipped they are
// lost as without a move: by name if the target has heard the roster.
func ofSource(s step) []fate {
	switch s {
	case opening: // the session is not open yet
		return []fate{lostByShard}
	case ready, flipping: // nothing has been flipped
		return []fate{lostByShard, lostByName}
	case aborting: // the abort is on its way
		return []fate{lostByShard, kept | lostByName}
	case executing, flipped:
		return []fate{kept | lostByName}
	case committing, owner, forwarding:
		return []fate{kept}
	case addNonvoter, promote, transfer, remove, leads: // no steps of a session
	}

	return nil
}

// ofTarget is the same for the target.
func ofTarget(s step) []fate {
	switch s {
	case opening, ready, flipping, executing, flipped, aborting:
		return []fate{kept}
	case committing: // the commit is on its way
		return []fate{kept, lostByShard}
	case owner, forwarding: // as with any owner
		return []fate{lostByShard}
	case addNonvoter, promote, transfer, remove, leads: // no steps of a session
	}

	return nil
}

// cases are those in which the victim leads as well, or was the last one of its
// release. TestArrows has the others.
func cases() []kill {
	var all []kill

	for _, s := range steps {
		phase := admin.Completed
		if s == aborting {
			phase = admin.RolledBack
		}

		all = append(all,
			kill{at: s, victim: theSource, leads: theSource, want: ofSource(s), phase: phase},
		)

		if s != flipped { // on the way back a source has several sessions, and does not say in which a process was flipped
			all = append(all, kill{at: s, victim: theTarget, leads: theTarget, want: ofTarget(s), phase: phase})
		}
	}

	for i := range all {
		all[i].abort = all[i].at == aborting
	}

	return append(all,
		// The only node of the new release: the rollout goes back.
		kill{
			at: flipped, victim: theTarget, newer: 1, want: []fate{kept},
			phase: admin.RolledBack, says: "no node of release " + newRelease + " is left",
		},
		// The only one of the old release, after a person wanted to go back to it.
		kill{
			at: aborting, victim: theSource, hosts: 1, newer: 1, abort: true, want: []fate{lostByShard, lostByName, kept | lostByName},
			phase: admin.Failed, says: "no node of release " + oldRelease + " is left to roll back to",
		},
	)
}

// Whoever dies whenever, what is lost is what docs/internals/failures.md says,
// it is reported, and everything else goes on. Two clusters run at a time.
func TestKillMatrix(t *testing.T) {
	t.Parallel()

	slots := make(chan struct{}, 2)

	for _, k := range cases() {
		t.Run(k.name(), func(t *testing.T) {
			t.Parallel()

			slots <- struct{}{}
			defer func() { <-slots }()

			k.run(t)
		})
	}
}
