package router

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func TestRouterWireFormat(t *testing.T) {
	t.Parallel()

	id := segue.NodeID{0xd0, 6: 0x40, 8: 0x80, 15: 1}
	said := handoff.Body{Name: "visit", Version: 1, Fingerprint: [8]byte{2}, Codec: handoff.CodecMsgpack, Bytes: []byte{0xc0}}
	call := callBody{Kind: "page", Key: "home", Hops: 1, Epoch: 2, Request: handoff.Request{
		Client: handoff.ClientID{handoff.ClientLane, 4}, N: 3, Base: 4, Body: said, Age: 5, Deadline: 6, Want: 7,
	}}
	traced := call
	traced.Request.Trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"

	wiretest.Message(t, "call", &call)
	wiretest.Message(t, "call-traced", &traced)
	wiretest.Message(t, "reply", &replyBody{
		Reply: handoff.Reply{Code: "full", Detail: "why", Body: said}, Token: segue.Token{Generation: 1, Epoch: 2, Session: 3},
		Refusal: "deadline", Detail: "why", Owner: id,
	})
	wiretest.Message(t, "withdrawal", &Withdrawal{Kind: "page", Key: "home", Message: "visit", Client: call.Request.Client, N: 3, Deadline: 6})
	wiretest.Message(t, "redirect", &redirectBody{Shard: 1, Epoch: 2, Owner: id})
}
