package router

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

func TestAnUnsendableReplyIsNoRefusal(t *testing.T) {
	t.Parallel()

	var (
		rt  Router
		got replyBody
		err error
	)

	reply := func(_ wire.FrameType, b []byte) { err = wire.Unmarshal(b, &got, codec.Limits()) }
	rt.sendReply(reply, replyBody{Reply: handoff.Reply{Body: handoff.Body{Bytes: make([]byte, wire.MaxPayload)}}})

	if err != nil || got.Refusal != "" || got.Reply.Code != segue.ErrTooLarge.Code() {
		t.Errorf("refusal %q, reply %q, %v; want only the reply too_large", got.Refusal, got.Reply.Code, err)
	}
}
