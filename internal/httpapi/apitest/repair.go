package apitest

import (
	"context"
	"encoding/json"
	"iter"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// GetProcess implements [httpapi.AdminBackend]. Every process of the kind "campaign" exists, except for the key
// "none". The key "poisoned" yields a poisoned process.
func (b *Backend) GetProcess(ctx context.Context, process segue.Address) (admin.ProcessDetail, error) {
	d := admin.ProcessDetail{
		Process: process.String(),
		ETag:    "e1",
		Version: 12,
		Shard:   3,
		Owner:   Name(0),
		Release: "1.0.0",
		Mirror:  Name(1),
	}

	if process.Key == "poisoned" {
		d.Condition, d.Reason = admin.ConditionPoisoned, "a panic discarded its state"

		return d, nil
	}

	_, err := b.Capture(ctx, process)

	d.Condition = admin.ConditionLive
	d.SchemaVersion = 2
	d.Bytes = 41
	d.Queue = 1
	d.Timers, d.TimerCount = []admin.Timer{{ID: "close", Message: "end", DueMS: 90_000}}, 1
	d.Outbox, d.OutboxCount = []admin.OutboxMessage{{To: "ledger/main", Message: "book", Bytes: 20}}, 1
	d.State = json.RawMessage(`{"raised":5,"token":"(masked .token)"}`)

	return d, err
}

// PutProcess implements [httpapi.AdminBackend].
func (b *Backend) PutProcess(ctx context.Context, process segue.Address, r admin.PutRequest) (admin.PutResult, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	err := b.call(ctx, "put %s etag=%s schema=%d force=%t dry=%t %s", process, r.ETag, r.SchemaVersion, r.Force, r.DryRun, r.State)

	return admin.PutResult{
		Process: process.String(), DryRun: r.DryRun, Before: admin.ConditionLive,
		Changes: []admin.StateChange{{Path: ".raised", Before: "5", After: "6"}}, ChangeCount: 1,
	}, err
}

// PatchProcess implements [httpapi.AdminBackend].
func (b *Backend) PatchProcess(ctx context.Context, process segue.Address, r admin.PatchRequest) (admin.PutResult, error) {
	return b.PutProcess(ctx, process, admin.PutRequest{State: r.Patch, ETag: r.ETag, DryRun: r.DryRun})
}

// CallProcess implements [httpapi.AdminBackend]. It echoes the request's body as the reply.
func (b *Backend) CallProcess(ctx context.Context, process segue.Address, r admin.CallRequest) (admin.CallResult, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	return admin.CallResult{Owner: Name(0), Reply: r.Body}, b.call(ctx, "call %s %s id=%s", process, r.Message, r.RequestID)
}

// DeleteProcesses implements [httpapi.AdminBackend]. It yields the selected processes without deleting them.
func (b *Backend) DeleteProcesses(ctx context.Context, r admin.DeleteRequest) iter.Seq2[string, error] {
	b.mu.Lock()
	err := b.record("delete %s%s/%s dry=%t", r.Process, r.Kind, r.Prefix, r.DryRun)
	b.mu.Unlock()

	return func(yield func(string, error) bool) {
		if err != nil || r.Process != "" {
			yield(r.Process, err)

			return
		}

		for key, err := range b.Keys(ctx, r.Kind, r.Prefix) {
			if !yield(r.Kind+"/"+key, err) {
				return
			}
		}
	}
}
