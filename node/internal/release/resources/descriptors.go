package resources

import (
	"errors"
	"io"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/httpapi"
)

const (
	listingRest  = 100  // listing descriptors takes at most one part in this many of a node's time
	listingBatch = 1024 // names in memory at once
	// The share of its limit from which a node has exhausted its descriptors. Connections that close keep freeing a few.
	exhaustedShare = 0.95
)

// A descriptorCounter counts the file descriptors of this program. The zero value is ready, and safe for concurrent use.
type descriptorCounter struct {
	mu     sync.Mutex
	listed *Descriptors
	until  time.Time // when listed expires
}

// read returns nil if the platform cannot count descriptors.
func (c *descriptorCounter) read() *Descriptors {
	switch runtime.GOOS {
	case "linux":
		const dir = "/proc/self/fd"

		// Since Linux 6.2 the size is the count, which takes neither a listing nor a free descriptor.
		if info, err := os.Stat(dir); err == nil && info.Size() > 0 {
			return descriptorsOf(uint64(info.Size()))
		}

		return c.list(dir)
	case "darwin":
		return c.list("/dev/fd")
	default:
		return nil
	}
}

// list counts the entries of the directory of descriptors. After a long listing it repeats the result for a while.
func (c *descriptorCounter) list(dir string) *Descriptors {
	c.mu.Lock()
	defer c.mu.Unlock()

	began := time.Now()
	if began.Before(c.until) {
		return c.listed
	}

	cpu := clock.CPUTime()

	switch n, err := countEntries(dir); {
	case err == nil:
		c.listed = descriptorsOf(n)
	case errors.Is(err, syscall.EMFILE):
		c.listed = descriptorsOf(httpapi.OpenFiles())
	default:
		c.listed = nil
	}

	// Both overestimate the cost: one includes waits for a processor, and the other the work of all threads.
	c.until = began.Add(listingRest * min(time.Since(began), clock.CPUTime()-cpu))

	return c.listed
}

func countEntries(path string) (n uint64, err error) {
	dir, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer dir.Close()

	for {
		names, err := dir.Readdirnames(listingBatch)
		n += uint64(len(names))

		switch {
		case errors.Is(err, io.EOF):
			return n, nil
		case err != nil:
			return 0, err
		}
	}
}

func descriptorsOf(open uint64) *Descriptors {
	limit := httpapi.OpenFiles()

	return &Descriptors{Open: open, Exhausted: limit > 0 && float64(open) >= exhaustedShare*float64(limit)}
}
