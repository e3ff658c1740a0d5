package handoff

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// MessageBackup names the read that copies a process for a backup.
const MessageBackup = record.MessageBackup

// MessageRecover names the request that restores a process into a running cluster, even if the process is lost.
const MessageRecover = record.MessageRecover

// ExtStaged is the entry of [Record].Ext that holds a restored process until its restore has finished.
const ExtStaged = record.ExtStaged

// Inventory calls f, with the shard locked, for every process of a shard that this node serves. The argument live
// is false if the process has ended and only its request IDs are still remembered. The error matches
// [segue.ErrRetry] if the node does not serve the shard now, and [segue.ErrProcessLost] if processes may be
// missing.
func (d *Driver) Inventory(shard segue.ShardID, f func(addr segue.Address, live bool)) (err error) {
	if uint32(shard) >= d.cfg.Shards {
		return fmt.Errorf("shard %d: %w", shard, segue.ErrBadRequest)
	}

	d.Inspect(shard, func(r *Replica) {
		switch {
		case !r.Enumerable(d.cfg.Moment()):
			err = fmt.Errorf("shard %d is moving or being loaded: %w", shard, segue.ErrRetry)
		case !r.Inventory(f):
			err = fmt.Errorf("shard %d: %w", shard, segue.ErrProcessLost)
		}
	})

	return err
}

// RequestIDs returns the entries of a process's reply table that belong to request IDs rather than client
// sessions.
func (d *Driver) RequestIDs(shard segue.ShardID, addr segue.Address) (list []Entry) {
	d.InspectAt(shard, addr, func(r *Replica) { list = r.RequestIDs(addr, d.cfg.Moment().Now) })

	return list
}

// Remembered returns the IDs in ids whose requests the process remembers having run.
func (d *Driver) Remembered(shard segue.ShardID, addr segue.Address, ids []ClientID) (known []ClientID) {
	d.InspectAt(shard, addr, func(r *Replica) {
		for _, id := range ids {
			if r.Remembers(addr, id) {
				known = append(known, id)
			}
		}
	})

	return known
}

// AdoptIDs adds the request IDs of a restored record to a process. Call it during a turn of the process.
func (d *Driver) AdoptIDs(shard segue.ShardID, addr segue.Address, t Table) {
	d.at(shard, addr, func(r *Replica, _ Moment, _ *Effects) { r.AdoptIDs(addr, t) })
}

// ExtShelf is the entry of [Record].Ext that keeps the process's state from another major version, for an undo.
const ExtShelf = record.ExtShelf

// ForgetReplies drops the content of cached replies, and keeps their request IDs.
func ForgetReplies(entries []Entry) {
	for i := range entries {
		record.ForgetReply(&entries[i])
	}
}
