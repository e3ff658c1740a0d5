package handoff

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/wire"
)

// scope is the session and the shards to which a stream's frames may refer.
type scope struct {
	session segue.SessionID
	shards  []segue.ShardID
	of      uint32 // the cluster's shard count
}

// check refuses a frame that its stream was not opened for.
func (s scope) check(f *Frame) error {
	switch {
	case f.Session != s.session || !slices.Contains(s.shards, f.Shard):
		return fmt.Errorf("frame %s of session %d and shard %d on a stream of session %d and shards %d: %w",
			f.Kind, f.Session, f.Shard, s.session, s.shards, segue.ErrBadRequest)
	case f.Process != (segue.Address{}) && uint32(f.Shard) < s.of && segue.ShardOf(f.Process, s.of) != f.Shard:
		return fmt.Errorf("frame %s of %s, which is not in shard %d: %w", f.Kind, f.Process, f.Shard, segue.ErrBadRequest)
	case f.Kind == FrameBlock:
		return s.checkBlock(f)
	}

	return nil
}

// checkBlock refuses a block with a member of another shard.
func (s scope) checkBlock(f *Frame) error {
	for _, key := range f.Block.Keys {
		if addr := (segue.Address{Kind: f.Block.Kind, Key: key}); segue.ShardOf(addr, s.of) != f.Shard {
			return fmt.Errorf("block with %s, which is not in shard %d: %w", addr, f.Shard, segue.ErrBadRequest)
		}
	}

	return nil
}

// read passes the frames of a stream to f, in batches as they arrive, until the stream ends or a frame is out of
// scope.
func (d *Driver) read(l *resumableConn, s scope, f func([]Frame) error) error {
	defer l.endReading()

	var list []Frame

	for {
		var err error

		for size, more := 0, true; more && err == nil; more = l.more() && len(list) < maxBatch && size < maxBatchBytes {
			var (
				t       wire.FrameType
				payload []byte
				next    Frame
			)

			t, payload, err = l.frame()
			if err != nil {
				err = fmt.Errorf("read: %w", err)
			} else {
				next, err = d.frame(t, payload, s)
				if err == nil {
					list = append(list, next)
				}
			}

			size += len(payload)
		}

		if len(list) > 0 { // frames that precede an error are still valid
			if e := f(list); e != nil {
				err = e
			}
		}

		if err != nil {
			return err
		}

		clear(list)
		list = list[:0]
	}
}

// frame decodes and validates a received frame.
func (d *Driver) frame(t wire.FrameType, payload []byte, s scope) (Frame, error) {
	f, err := frame.Decode(t, payload, d.cfg.Moment().Now)
	if err == nil {
		err = s.check(&f)
	}

	if err == nil {
		err = d.belongs(&f)
	}

	if err == nil && d.cfg.Trace.Came != nil && !comparesCopies(&f) {
		d.cfg.Trace.Came(f.Shard, f.Kind)
	}

	return f, err
}

// deliver passes frames to their replicas. Consecutive frames for one shard are handled under one acquisition of
// its lock, and their effects are executed together.
func (d *Driver) deliver(list []Frame) (err error) {
	for n := 0; len(list) > 0 && err == nil; list = list[n:] {
		d.with(list[0].Shard, func(r *Replica, at Moment, out *Effects) {
			for n = 0; n < len(list) && list[n].Shard == list[0].Shard && err == nil; n++ {
				err = d.deliverOne(r, &list[n], at, out)
			}
		})
	}

	return err
}

func (d *Driver) deliverOne(r *Replica, f *Frame, at Moment, out *Effects) error {
	if f.Kind == FrameMirror && f.Exists && d.cfg.AdmitMirrored != nil {
		if err := d.cfg.AdmitMirrored(f.Process.Kind); err != nil {
			d.cfg.Logger.Warn("declining a mirrored write; its owner will drop this mirror", "shard", f.Shard, "err", err)

			return err
		}
	}

	if err := r.ApplyPatch(f); err != nil {
		return fmt.Errorf("frame %s of %s: %w", f.Kind, f.Process, err)
	}

	if !r.Frame(f, at, out) {
		return fmt.Errorf("frame %s of session %d, which is not in the log: %w", f.Kind, f.Session, segue.ErrBadRequest)
	}

	return nil
}
