package rpc

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/internal/wire"
)

// Send sends a request, of type CALL or REQUEST, that asks for no reply. It
// returns once the request is queued; whether it arrives is not known. The
// errors are those of [Conn.Do].
func (c *Conn) Send(ctx context.Context, t wire.FrameType, body []byte) error {
	if err := checkRequest(t, body); err != nil {
		return err
	}

	if err := c.send(ctx, time.Time{}, t, body, nil); err != nil {
		return notSent(err)
	}

	return nil
}
