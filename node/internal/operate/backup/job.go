package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/file/backupfile"
)

const (
	// A job or a comparison waits briefPatience for one process.
	briefPatience = 10 * time.Second
	// A job fails after stallLimit without progress, or once it has waited in vain for more than maxSilent processes.
	stallLimit = 20 * time.Second
	maxSilent  = 100
	// While messages wait for a job, it waits at most receiversTimeout for the receivers of an outbox, and diskTimeout for a write.
	receiversTimeout = 500 * time.Millisecond
	diskTimeout      = 2 * time.Second
	// A job has jobLanes requests for copies under way between neighbors, and waits jobSaveTimeout for each.
	jobLanes       = 2
	jobSaveTimeout = 3 * time.Second
)

// unreadReason is the reason with which a job saves a process that it could not read, as a poisoned one without a state.
const unreadReason = "the backup could not read this process"

// A Job is a backup that the cluster takes by itself. Unlike an operator's, it is paced, omits the state of a process that it cannot
// read, and gives up early.
type Job struct {
	ID       string // from [NewJobID]
	Occasion backupfile.Occasion
	Scope    backupfile.Scope
	// Until is nil, or is closed when the job may begin to ask for copies. It waits for those of a [Feed] meanwhile.
	Until <-chan struct{}
	// Opened is called, if Until is set, once the job accepts them.
	Opened func()

	Copied, Unread atomic.Uint64 // processes so far

	steps    atomic.Uint64 // grows with any progress
	fetching atomic.Int64  // large records under way
	silent   atomic.Int64  // processes that did not answer
	delayed  atomic.Int64  // messages that wait for copies
	writes   atomic.Uint64 // grows at the start and at the end of each write, so it is odd during one
	diskBad  atomic.Bool   // a write has failed
}

// ErrUnanswered is part of the error of a job that has failed because it got no copies.
var ErrUnanswered = errors.New("processes do not answer")

// DiskFailed reports whether a write has failed.
func (j *Job) DiskFailed() bool { return j.diskBad.Load() }

// NewJobID returns an ID that begins with a time. Unlike the ID of an operator's backup, it has a hyphen.
func NewJobID(now time.Time) string {
	return now.UTC().Format("20060102-150405-") + strings.ToLower(rand.Text()[:6])
}

func isJob(id string) bool { return strings.Contains(id, "-") }

// Waits reports whether [Job].Until is open. The job may be nil.
func (j *Job) Waits() bool {
	if j == nil || j.Until == nil {
		return false
	}

	select {
	case <-j.Until:
		return false
	default:
		return true
	}
}

// awaitFeed returns when the job may ask for copies, or the backup has ended.
func (r *run) awaitFeed() {
	if !r.job.Waits() {
		return
	}

	r.job.Opened()

	select {
	case <-r.job.Until:
	case <-r.ctx.Done():
	}
}

// onDisk runs a write to the backup. Writes do not overlap. The job may be nil.
func (j *Job) onDisk(write func() error) error {
	if j == nil {
		return write()
	}

	j.writes.Add(1)
	defer j.writes.Add(1)

	err := write()
	if err != nil {
		j.diskBad.Store(true)
	}

	return err
}

// A stopwatch measures how long a counter has stood still.
type stopwatch struct {
	value uint64
	since time.Time
}

func (s *stopwatch) still(value uint64) time.Duration {
	if value != s.value || s.since.IsZero() {
		s.value, s.since = value, time.Now()
	}

	return time.Since(s.since)
}

// watch returns an error when a job has stalled, and nil when ctx ends.
func (j *Job) watch(ctx context.Context) error {
	var progress, disk stopwatch

	for clock.Pause(ctx, diskTimeout/4) {
		if j.fetching.Load() > 0 || j.Waits() {
			j.steps.Add(1)
		}

		writes := j.writes.Load()
		slowWrite := disk.still(writes) >= diskTimeout && writes%2 == 1

		switch stalled := progress.still(j.steps.Load()) >= stallLimit; {
		case stalled && slowWrite:
			return fmt.Errorf("no process was copied for %v, because the disk stalls; check --backup-dir", stallLimit)
		case stalled:
			return fmt.Errorf("no process was copied for %v, because a shard is not served or handlers hang: %w", stallLimit, ErrUnanswered)
		case slowWrite && j.delayed.Load() > 0:
			return fmt.Errorf("a write took over %v and delayed messages between processes; check --backup-dir", diskTimeout)
		}
	}

	return nil
}

// skip saves a process that a job could not read. A restore then neither replaces the process nor lets it start empty.
func (r *run) skip(addr segue.Address, why error) error {
	if errors.Is(why, segue.ErrProcessLost) || r.ctx.Err() != nil {
		return why
	}

	if temporary(why) && r.job.silent.Add(1) > maxSilent {
		return fmt.Errorf("over %d %w (%s)", maxSilent, ErrUnanswered, segue.CodeOf(why))
	}

	if r.job.Unread.Add(1) <= maxSilent {
		r.svc.Log.WarnContext(r.ctx, "failed to read a process for a backup", "backup", r.job.ID, "process", addr.String(), "err", why)
	}

	unread := handoff.Record{Kind: addr.Kind, Codec: handoff.CodecLost, Ext: map[string][]byte{handoff.ExtPoisoned: []byte(unreadReason)}}

	sealed, err := unread.Seal(nil, 0)
	if err != nil {
		return err
	}

	return r.add(addr, backupfile.Poisoned, sealed.Bytes)
}
