package backup_test

import (
	"testing"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/operate/backup"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

func TestWireFormat(t *testing.T) {
	saved := operator.Saved{Condition: backupfile.Parked, Record: []byte("record"), Offer: &bulk.Ref{ID: 1, Size: 2}}
	ids := []handoff.ClientID{{handoff.ClientOnce, 1}}

	wiretest.Message(t, "request", &backup.Request{
		Hold:  &backup.HoldRequest{Backup: "B", End: true},
		Copy:  &backup.CopyRequest{Backup: "B", Processes: []string{"a/1"}},
		List:  &backup.ListRequest{Shard: 3, After: "a/1", Ended: true},
		Check: &backup.CheckRequest{Process: "a/1", Saved: saved},
		Flush: true,
	})
	wiretest.Message(t, "response", &backup.Response{
		Hold:       backup.HoldResponse{Bypassed: true, Unsettled: []string{"a/1"}, More: true},
		List:       backup.ListResponse{Addresses: []string{"a/1"}, More: true},
		Unreadable: "why",
	})
	wiretest.Message(t, "save", &backup.Request{Save: []string{"a/1"}})
	wiretest.Message(t, "saved", &backup.Response{Saved: []operator.BackupReply{{Saved: saved}}})
	wiretest.Message(t, "hold_weak", &backup.Request{Hold: &backup.HoldRequest{Backup: "B", Weak: true}})
	wiretest.Message(t, "feed", &backup.Request{Feed: &backup.FeedRequest{
		Backup: "B", Copies: []backup.FedCopy{{Process: "a/1", Condition: backupfile.Served, Record: []byte("record"), Age: 1}},
	}})
	wiretest.Message(t, "query", &operator.BackupQuery{Delivered: ids, Staging: true})
	wiretest.Message(t, "reply", &operator.BackupReply{Saved: saved, Outbox: true, Delivered: ids, Staging: operator.Staging{Backup: "B", Committed: true}})
	wiretest.Message(t, "step", &operator.RestoreStep{Action: operator.Release, Backup: "B", Saved: saved})
	wiretest.Message(t, "pending", &operator.Pending{Outbox: []operator.PendingMessage{{To: "a/1", ID: ids[0]}}, Dead: []string{"a/2"}})
	wiretest.Message(t, "rewind", &operator.Rewind{Salt: "S", Resent: ids, Withdrawn: ids})
}
