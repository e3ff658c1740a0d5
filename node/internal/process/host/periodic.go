package host

import (
	"fmt"
	"strconv"
	"time"

	"github.com/segue-cluster/segue"
)

// extPeriod, followed by a timer's ID, is the record entry with its period in decimal nanoseconds.
const extPeriod = "period/"

const minPeriod = time.Millisecond

// Every sets a periodic timer.
func (t *Turn) Every(id string, period time.Duration, message any) error {
	if period < minPeriod {
		return fmt.Errorf("timer %q has a period of %v, want at least %v: %w", id, period, minPeriod, segue.ErrBadRequest)
	}

	if err := t.After(id, period, message); err != nil {
		return err
	}

	t.extras.set[id].period = min(period, never)

	return nil
}

// setPeriod records the period of a timer, unless it is zero.
func (p *process) setPeriod(id string, period time.Duration) {
	if period > 0 {
		p.SetNote(extPeriod+id, strconv.AppendInt(nil, int64(period), 10))
	}
}

// periodOf returns zero for a timer that fires once.
func (p *process) periodOf(id string) time.Duration {
	if note := p.Notes()[extPeriod+id]; note != nil {
		if n, err := strconv.ParseInt(string(note), 10, 64); err == nil {
			return min(max(time.Duration(n), minPeriod), never)
		}
	}

	return 0
}
