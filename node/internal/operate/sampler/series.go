package sampler

import (
	"slices"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/fitness"
)

const (
	interval = 2 * time.Second // between two samples

	window     = 10 // samples that a reading covers
	longWindow = 30 // for the scheduler, because bursts of work are normal
)

// A series holds the latest samples, the oldest first.
type series[T int | time.Duration] []T

func (s *series[T]) add(sample T) { *s = append(s.last(longWindow-1), sample) }

func (s *series[T]) last(n int) []T { return (*s)[max(len(*s)-n, 0):] }

// quartiles returns the lower and upper quartile of the last n samples, or zeros if there are fewer.
func (s *series[T]) quartiles(n int) (low, high T) {
	if len(*s) < n {
		return 0, 0
	}

	sorted := slices.Sorted(slices.Values(s.last(n)))

	return sorted[n/4], sorted[n-1-n/4]
}

// spreadOf returns nil until the window is full.
func spreadOf(s series[time.Duration]) *fitness.Spread {
	if len(s) < window {
		return nil
	}

	low, high := s.quartiles(window)

	return &fitness.Spread{Low: low, High: high}
}
