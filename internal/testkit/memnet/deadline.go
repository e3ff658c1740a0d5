package memnet

import (
	"sync"
	"time"
)

// A deadline wakes the goroutines that wait on a condition variable when it expires. The lock wake.L guards its
// fields.
type deadline struct {
	wake    *sync.Cond
	timer   *time.Timer
	round   int // counts changes of the deadline, so that an outdated timer that still fires does nothing
	expired bool
}

// setLocked moves the deadline to t; the zero time removes it.
func (d *deadline) setLocked(t time.Time) {
	if d.timer != nil {
		d.timer.Stop()
		d.timer = nil
	}

	d.round++
	d.expired = false

	if t.IsZero() {
		return
	}

	wait := time.Until(t)
	if wait <= 0 {
		d.expired = true
		d.wake.Broadcast()

		return
	}

	round := d.round
	d.timer = time.AfterFunc(wait, func() {
		d.wake.L.Lock()
		defer d.wake.L.Unlock()

		if d.round == round {
			d.expired = true
			d.wake.Broadcast()
		}
	})
}
