package follow

import (
	"testing"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/core/eventlog"
	"github.com/segue-cluster/segue/stream"
)

func TestFollowWireFormat(t *testing.T) {
	t.Parallel()

	at := eventlog.Position{Epoch: 7, Number: 3}
	body := handoff.Body{Name: "summary", Codec: handoff.CodecJSON, Bytes: []byte("{}")}

	wiretest.Message(t, "events", &pageRequest{Stream: "bids", From: eventlog.Start{After: at}, Format: Format{Version: 2, JSON: true}})
	wiretest.Message(t, "page", &page{From: at, Version: 2, Items: []pageItem{{Type: stream.Gap, At: at, Data: []byte{1}, Missed: 4, Failure: "why"}}})
	wiretest.Message(t, "answer", &answerRequest{Stream: "bids", Query: body, Want: 2})
	wiretest.Message(t, "answered", &answer{Reply: handoff.Reply{Body: body}, At: at, Head: 1})
}
