package voters

import (
	"errors"
	"fmt"
	"time"
)

// Config holds the thresholds for judging nodes. The zero Config has the defaults.
type Config struct {
	// MaxLag is the lag, in entries, at which a node no longer counts as following the leader.
	// Default 64.
	MaxLag uint64
	// MaxContact is the time without contact, in either direction, at which a node no longer
	// counts as following. Keep it below Raft's leader lease. Default 500 ms.
	MaxContact time.Duration
	// MinStable is how long a node must have followed the leader continuously before it may vote. Default 1 s.
	MinStable time.Duration
	// MaxMissed is the number of consecutive unanswered polls after which a voter counts as unresponsive. Default
	// 3. With an even number of voters, that many polls must fit well within Raft's leader lease, so that the
	// leader can remove an unresponsive voter before it has to step down. With the defaults, poll every 50 ms.
	MaxMissed int
	// Confirm is how long a voter may take to apply a new configuration before it counts as unresponsive. Default
	// 200 ms.
	Confirm time.Duration
	// Patience is how long a leaving voter waits for its replacement to catch up. Default 10
	// s.
	Patience time.Duration
	// Forget is the time without contact after which a voter that is not in the table counts
	// as departed rather than joining. Default 1 min.
	Forget time.Duration
}

// Validate reports all problems of c.
func (c Config) Validate() error {
	var errs []error

	for _, d := range []struct {
		name  string
		value time.Duration
	}{
		{"max contact", c.MaxContact},
		{"min stable", c.MinStable},
		{"confirm", c.Confirm},
		{"patience", c.Patience},
		{"forget", c.Forget},
	} {
		if d.value < 0 {
			errs = append(errs, fmt.Errorf("%s %s is negative", d.name, d.value))
		}
	}

	if c.MaxMissed < 0 {
		errs = append(errs, fmt.Errorf("max missed %d is negative", c.MaxMissed))
	}

	return errors.Join(errs...)
}

func (c Config) filled() Config {
	fill(&c.MaxLag, 64)
	fill(&c.MaxContact, 500*time.Millisecond)
	fill(&c.MinStable, time.Second)
	fill(&c.MaxMissed, 3)
	fill(&c.Confirm, 200*time.Millisecond)
	fill(&c.Patience, 10*time.Second)
	fill(&c.Forget, time.Minute)

	return c
}

func fill[T comparable](v *T, value T) {
	var zero T
	if *v == zero {
		*v = value
	}
}
