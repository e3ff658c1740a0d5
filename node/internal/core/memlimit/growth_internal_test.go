package memlimit

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOutboxGrowsWithTheLogarithmOfTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var g growth

		relay := Turn{Cause: Delivery, Message: true, Outbox: longOutbox}

		for range 1 << 10 {
			if g.admit(relay, Critical) {
				relay.Outbox++
			}

			time.Sleep(time.Second)
		}

		if grown := relay.Outbox - longOutbox; grown != 11 {
			t.Errorf("the outbox grew by %d messages, want 11", grown)
		}

		g.observe(Critical - 1)

		if !g.admit(relay, Critical) {
			t.Error("a message was refused in a new episode of pressure")
		}
	})
}
