package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// A job remembers each process that it was fed, in about fedBytes. It spends at most 1/fedShare of the node's memory on that.
const fedBytes, fedShare = 128, 16

// A FeedRequest gives a waiting [Job] the copies that an owner has made for another purpose. Without copies, it asks whether the job
// accepts those that the owner makes from now on. It is part of the wire format.
type FeedRequest struct {
	Backup string    `msgpack:"b"`
	Copies []FedCopy `msgpack:"c"`
}

// A FedCopy is a process without undelivered messages. It is part of the wire format.
type FedCopy struct {
	Process   string               `msgpack:"p"`
	Condition backupfile.Condition `msgpack:"c"`
	Record    []byte               `msgpack:"r"`
	Age       time.Duration        `msgpack:"a"` // when the request was sent
}

// A Feed passes copies of this node's processes to the running job. It may drop any of them, since the job later copies all processes
// that it lacks. One goroutine uses it.
type Feed struct {
	svc    *Service
	hold   *hold
	window *bulk.Window

	copies []FedCopy
	made   []time.Time // of each copy
	bytes  int
}

// OpenFeed returns nil unless a job accepts copies. The caller must close the feed.
func (s *Service) OpenFeed(ctx context.Context) *Feed {
	s.Barrier.mu.Lock()
	h := s.Barrier.active()
	s.Barrier.mu.Unlock()

	if h == nil || !isJob(h.backup) || h.sated.Load() {
		return nil
	}

	f := &Feed{svc: s, hold: h}
	if !h.fed.Load() && f.send(ctx, nil) != nil {
		return nil
	}

	h.fed.Store(true)
	f.window = s.Peers.Window(ctx, jobLanes, h.coordinator)

	return f
}

func (f *Feed) send(ctx context.Context, copies []FedCopy) error {
	ctx, cancel := context.WithTimeout(ctx, jobSaveTimeout)
	defer cancel()

	_, err := ask(ctx, f.svc.Peers, f.hold.coordinator, &Request{Feed: &FeedRequest{Backup: f.hold.backup, Copies: copies}})
	if err != nil && (ctx.Err() != nil || !errors.Is(err, segue.ErrRetry)) { // a slow job must not delay the owner again
		f.hold.sated.Store(true)
	}

	return err
}

// Copy encodes a process during one of its turns. The caller runs keep once that state can no longer be rolled back.
func (f *Feed) Copy(p host.Process) (keep func()) {
	made := time.Now()

	saved, ok := f.svc.Operator.SaveSmall(p)
	if !ok {
		return func() {}
	}

	c := FedCopy{Process: p.Addr.String(), Condition: saved.Condition, Record: saved.Record}

	return func() {
		f.copies, f.made = append(f.copies, c), append(f.made, made)

		f.bytes += len(c.Record)
		if f.bytes >= saveBytes {
			f.Flush()
		}
	}
}

// Flush starts to send the copies so far.
func (f *Feed) Flush() {
	copies, made := f.copies, f.made
	bytes := f.bytes
	f.copies, f.made = nil, nil
	f.bytes = 0

	if len(copies) == 0 {
		return
	}

	_ = f.window.Go(bytes, func(ctx context.Context) error { // the job copies what it lacks
		for i := range copies {
			copies[i].Age = time.Since(made[i])
		}

		return f.send(ctx, copies)
	})
}

// Close waits for the copies that were flushed.
func (f *Feed) Close() {
	_ = f.window.Wait() // see Flush
	f.window.Stop()
}

// serveFeed adds copies to the backup. They are as consistent as the reply of [run.start], because the owner has made them after all
// barriers were up and all earlier deliveries had ended.
func (s *Service) serveFeed(q *FeedRequest) error {
	r := s.current.Load()

	switch capacity := s.Memory.Capacity(); {
	case r == nil, r.cut.backup != q.Backup, !r.job.Waits(), capacity > 0 && r.job.Copied.Load()*fedBytes > capacity/fedShare:
		return fmt.Errorf("backup %s accepts no copies: %w", q.Backup, segue.ErrRefused)
	case !r.cut.allSettled():
		return fmt.Errorf("backup %s awaits earlier messages: %w", q.Backup, segue.ErrRetry)
	}

	done, arrived := make(chan struct{}), time.Since(r.began)
	defer close(done)

	for _, c := range q.Copies {
		addr, err := segue.ParseAddress(c.Process)
		if err != nil {
			return err
		}

		parts, err := image.Backdate(c.Record, max(arrived-c.Age, 0))
		if err != nil {
			return err
		}

		if _, claimed := r.claim(addr, done); !claimed {
			continue
		}

		r.job.Copied.Add(1)

		if err := r.add(addr, c.Condition, parts...); err != nil {
			return err
		}
	}

	return nil
}
