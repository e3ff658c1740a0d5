package shutdown

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue/handoff"
)

// lastTurns is the grace period for running turns, even if they were abandoned or the deadline has passed.
const lastTurns = time.Second

// AwaitHandlers waits until no handler or deactivation hook runs, or until there is no time left.
// An abandoned turn does not count, because its outcome is ignored.
func (dr *Drainer) AwaitHandlers(by time.Time) error {
	dr.Host.RetireAll()

	ended := make(chan struct{})

	go func() { // ends with the last handler, which may be never
		dr.Host.Wait()
		close(ended)
	}()

	// Two checks in a row must find nothing running, because one may fall between a turn and the deactivation hook
	// that follows it.
	idle := false

	for wait := lastTurns; ; wait = min(rescueInterval, time.Until(by)) {
		select {
		case <-ended:
			return nil
		case <-time.After(wait):
		}

		switch which := dr.unfinished(); {
		case which == "" && idle:
			dr.Log.Warn("handler is stuck; shutting down without it", "because", "its turn was abandoned")

			return nil
		case which != "" && !time.Now().Before(by):
			dr.Log.Error("handler is stuck; shutting down without it", "because", which)

			return fmt.Errorf("a handler is stuck: %s", which)
		default:
			idle = which == ""
		}
	}
}

// unfinished describes the turns and hooks that the stop must wait for, or returns "".
func (dr *Drainer) unfinished() string {
	if d := dr.Lifecycle.Driver(); d != nil {
		if busy := d.Busy(); len(busy) > 0 {
			return handoff.BusyText(busy)
		}
	}

	// Any turn that still runs here was abandoned. Its process's deactivation hook cannot begin, so it is not
	// awaited.
	abandoned := dr.Host.Workers()

	for _, addr := range dr.Host.Deactivating() {
		if _, ok := abandoned[addr]; !ok {
			return "the deactivation of " + addr.String() + " has not finished"
		}
	}

	return ""
}
