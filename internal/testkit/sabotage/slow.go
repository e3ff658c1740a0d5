package sabotage

import (
	"sync"
	"time"
)

// slowed maps the path of a store's file to a function that returns the duration of a write.
var slowed sync.Map

// SlowWrites adds the result of delay to each write to a store's file or a directory of backups, until restore is called. It
// needs no build tag.
func SlowWrites(path string, delay func() time.Duration) (restore func()) {
	slowed.Store(path, delay)

	return func() { slowed.Delete(path) }
}

// Write is called in each such write, and takes the time that [SlowWrites] has set.
func Write(path string) {
	entry, _ := slowed.Load(path)
	if delay, ok := entry.(func() time.Duration); ok {
		<-time.After(delay())
	}
}
