package cluster

import "testing"

func TestRecoveredLeaderForgetsItsFailedTransfers(t *testing.T) {
	t.Parallel()

	w := &work{c: new(Cluster)}
	w.unhanded.Store(handOverTries - 1)
	w.resignIfUnfit(t.Context(), false)

	if n := w.unhanded.Load(); n != 0 {
		t.Errorf("%d failed transfers count against a healthy leader; want 0", n)
	}
}
