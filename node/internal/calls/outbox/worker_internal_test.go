package outbox

import (
	"testing"

	"github.com/segue-cluster/segue/handoff"
)

// A delivered message is not resent while it awaits removal from the outbox, because the receiver may forget its
// ID meanwhile.
func TestTakenMessagesAreNotSentAgain(t *testing.T) {
	t.Parallel()

	c := worker{active: map[string]int{}}

	list := make([]handoff.Outgoing, 2)
	for i := range list {
		list[i] = handoff.Outgoing{To: "counter/1", Request: handoff.Request{Client: handoff.ClientID{handoff.ClientOnce, byte(i)}}}
	}

	c.delivered = append(c.delivered, list[0].Request.Client)

	for range 2 { // it fails, and is tried again
		if taken := c.unacknowledged(); len(taken) != 1 || taken[0] != list[0].Request.Client {
			t.Errorf("the sender is to forget %v, want the first message", taken)
		}

		c.begin(t.Context(), list[:1])
		if len(c.active) != 0 {
			t.Errorf("a message that was taken is on its way to %v", c.active)
		}
	}

	first := c.unacknowledged()
	c.delivered = append(c.delivered, list[1].Request.Client) // while the sender forgets the first one
	c.acknowledged(first)

	if taken := c.unacknowledged(); len(taken) != 1 || taken[0] != list[1].Request.Client {
		t.Errorf("then the sender is to forget %v, want the second message", taken)
	}
}
