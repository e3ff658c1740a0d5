//go:build scenarios

package node_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestKeptFailuresCanBeCanceledAndHoldNothingUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const limit, batch = 1024, 400

		m := newMailTrial(t, false, retryEvery(time.Second, 1))
		m.order("mailer/canceled", mailOrder{Timer: "x"})

		for range 3 {
			m.order("mailer/busy", mailOrder{Send: slices.Repeat([]string{"x"}, batch)})
			m.Advance(10 * time.Second)
		}

		m.order("mailer/canceled", mailOrder{Timer: "x", Cancel: true})
		m.order("mailer/busy", mailOrder{Timer: "local"})
		m.Advance(time.Second)
		wantMailLog(t, m.Node(0), "mailer/busy", 3*batch+1, "local")
		wantDeadMail(t, m.Node(0), 3*batch-limit+1, "") // with that of the canceled timer

		m.abort(m.Node(0).Admin(), m.rollout)
		m.Advance(10 * time.Second)
		wantMailLog(t, m.Node(0), "mailer/canceled", 1)

		if got := len(m.log("mailer/busy").Sent); got != limit+1 {
			t.Errorf("%d messages took effect, want %d", got, limit+1)
		}
	})
}
