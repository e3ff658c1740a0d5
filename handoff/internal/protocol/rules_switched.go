//go:build explore || simulation

package protocol

import "github.com/segue-cluster/segue/internal/testkit/sabotage"

// switches holds the rules that are turned off.
type switches struct{ off rule }

// newSwitches turns off the given rules, and those that the simulation of clusters has turned off.
func newSwitches(off rule) switches {
	switch {
	case sabotage.Off(sabotage.Lease):
		off |= ruleLease
	case sabotage.Off(sabotage.StoreBeforeRelease):
		off |= ruleStoreBeforeRelease
	case sabotage.Off(sabotage.Sync):
		off |= ruleSyncBeforeRelease
	case sabotage.Off(sabotage.Memory):
		off |= ruleDeduplicate
	}

	return switches{off}
}

func (s switches) holds(x rule) bool { return s.off&x == 0 }
