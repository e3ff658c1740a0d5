package recovery

import (
	"testing"

	"github.com/segue-cluster/segue"
)

// The last entries of a recovered log may be missing, and one of them may have
// announced a process, if the lost voters were a majority.
func TestRecoveredLogMayBeBehind(t *testing.T) {
	t.Parallel()

	a := segue.NodeID{1}
	b := segue.NodeID{2}
	c := segue.NodeID{3}

	for _, tt := range []struct {
		name   string
		voters []segue.NodeID
		want   bool
	}{
		{"one of two voters", []segue.NodeID{a, b}, false},
		{"one of three voters", []segue.NodeID{a, b, c}, true},
		{"no voter", []segue.NodeID{b}, true},
	} {
		if got := (&Directory{Node: a, Voters: tt.voters}).behind(); got != tt.want {
			t.Errorf("%s: behind() = %v, want %v", tt.name, got, tt.want)
		}
	}
}
