package bench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/histogram"
	"github.com/segue-cluster/segue/node"
)

const (
	watched      = 32                   // processes that clients call
	watchedEvery = 2 * time.Millisecond // interval between the calls of each client
)

// kills measures how soon processes are served again when the target is killed before the session commits.
func (b *bench) kills(ctx context.Context, s *site) error {
	if err := s.guests.fill(ctx, b.Processes, b.Size); err != nil {
		return fmt.Errorf("create processes: %w", err)
	}

	list := inFirstShard(watched+1, b.Shards)

	return b.watched(ctx, "target_killed", func(ctx context.Context) error {
		var all histogram.Histogram

		for i := range b.Kills {
			b.note("  killing target %d of %d during a session", i+1, b.Kills)

			if i > 0 {
				if err := s.renew(ctx); err != nil {
					return err
				}
			}

			times, err := s.killTarget(ctx, list)
			if err != nil {
				return err
			}

			all.Merge(times)
		}

		b.report.times("handoff.target_killed.served", milliseconds, &all,
			fmt.Sprintf("processes running on a target that was killed during a session, %d times, until the source responds", b.Kills))

		return nil
	})
}

// inFirstShard returns n addresses in the shard that moves first. Their processes need not exist.
func inFirstShard(n, shards int) []string {
	var list []string

	for i := 0; len(list) < n; i++ {
		addr := segue.Address{Kind: kind, Key: strconv.Itoa(i)}
		if segue.ShardOf(addr, uint32(shards)) == 0 {
			list = append(list, addr.String())
		}
	}

	return list
}

// killTarget kills the target while it runs some processes of a shard on behalf of the source. It returns how long
// each of those processes was unavailable.
func (s *site) killTarget(ctx context.Context, list []string) (histogram.Histogram, error) {
	ctx, cancel := context.WithTimeout(ctx, settleWithin)
	defer cancel()

	// A process moves only between turns, and a session commits only when all processes have moved. One busy
	// process therefore keeps the session open.
	release, err := s.hold(ctx, list[0])
	if err != nil {
		return histogram.Histogram{}, err
	}

	w := &killing{site: s, list: list[1:], times: make([]time.Duration, len(list)-1)}

	ro, err := s.admin.StartRollout(ctx, admin.StartRequest{
		// The source mirrors the target, so the kill loses no state.
		To: newRelease, Stages: []int{100}, Actor: "segue bench", BakeMS: bakeTime.Milliseconds(),
	})

	if err == nil {
		err = both(func() error { return w.kill(ctx) }, func() error { return each(ctx, len(w.list), len(w.list), w.watch) })
	}

	err = errors.Join(err, release())
	if err == nil {
		_, refused := s.admin.AbortRollout(ctx, ro.Revision, admin.AbortRequest{Actor: "segue bench"})

		ro, err = s.admin.Rollout(ctx, ro.Revision)
		if err == nil && !ro.Phase.Ended() { // a refused abort is harmless if the rollout has already rolled back
			err = refused
		}
	}

	for err == nil && !ro.Phase.Ended() {
		if !clock.Pause(ctx, watchEvery) {
			err = context.Cause(ctx)

			break
		}

		ro, err = s.admin.Rollout(ctx, ro.Revision)
	}

	var h histogram.Histogram

	for _, d := range w.times {
		if d > 0 {
			h.Add(d)
		}
	}

	return h, err
}

// hold keeps a process busy until release is called.
func (s *site) hold(ctx context.Context, address string) (release func() error, err error) {
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	defer ln.Close()

	ended := make(chan error, 1)

	go func() { // ends when ctx is done or release is called
		_, err := node.Call[struct{}](ctx, s.guests.all[0].Node, address, hold{ln.Addr().String()})
		ended <- err
	}()

	if err := ln.SetDeadline(time.Now().Add(settleWithin)); err != nil {
		return nil, fmt.Errorf("set a deadline: %w", err)
	}

	conn, err := ln.Accept()
	if err != nil {
		return nil, fmt.Errorf("%s was not kept busy: %w", address, err)
	}

	return func() error { return errors.Join(conn.Close(), <-ended) }, nil
}

// killing tracks one kill of a target, as seen by the clients of some processes.
type killing struct {
	site  *site
	list  []string                  // addresses
	there atomic.Int64              // processes that run at the target for the source
	at    atomic.Pointer[time.Time] // time of the kill
	times []time.Duration           // outage of each process; 0 if it was not on the target
}

// kill kills the target when it runs half of the processes.
func (k *killing) kill(ctx context.Context) error {
	for 2*k.there.Load() < int64(len(k.times)) {
		if !clock.Pause(ctx, watchedEvery) {
			return errors.Join(errors.New("found no open session in which to kill the target"), context.Cause(ctx))
		}
	}

	now := time.Now()
	k.at.Store(&now)

	return k.site.targets[0].Signal(syscall.SIGKILL)
}

// watch calls a process until the source serves it after the kill.
func (k *killing) watch(ctx context.Context, i int) error {
	source, there := k.site.sources[0].PID(), false

	for {
		at, err := k.site.visit(ctx, k.list[i])
		if err != nil {
			return err
		}

		killed := k.at.Load()

		switch delegated := at.PID != source && at.Session != 0; {
		case killed != nil && at.PID == source:
			if there {
				k.times[i] = time.Since(*killed)
			}

			return nil
		case delegated != there && killed == nil:
			there = delegated
			k.there.Add(map[bool]int64{true: 1, false: -1}[delegated])
		}

		if !clock.Pause(ctx, watchedEvery) {
			return context.Cause(ctx)
		}
	}
}
