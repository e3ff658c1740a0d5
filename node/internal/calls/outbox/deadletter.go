package outbox

import (
	"context"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/deadletter"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// DeadLetters returns the encoded dead letters of a process.
func (ob *Service) DeadLetters(ctx context.Context, sender segue.Address) ([]byte, error) {
	reply, err := ob.Router.Read(ctx, sender, host.ListDeadMessage)

	return reply.Bytes, err
}

// EditDeadLetters adds, retries or discards dead letters of a process.
func (ob *Service) EditDeadLetters(ctx context.Context, sender segue.Address, edit *deadletter.Edit) (done deadletter.Edited, err error) {
	b, err := wire.Marshal(edit)
	if err != nil {
		return done, err
	}

	reply, err := ob.Router.Write(ctx, sender, host.EditDeadMessage, b)
	if err == nil {
		err = wire.UnmarshalOpen(reply.Bytes, &done, codec.Limits())
	}

	return done, err
}
