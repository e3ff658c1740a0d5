package notes

import "github.com/segue-cluster/segue"

// A Restart is an operator's consent to a rollout in which the processes of a kind start anew.
type Restart struct {
	Revision segue.Revision `json:"revision"`
	// Release is the target. A rollout to another one may have taken the revision.
	Release string `json:"release"`
	// From and To are the kind's schema versions in the two releases.
	From uint32 `json:"from"`
	To   uint32 `json:"to"`
}
