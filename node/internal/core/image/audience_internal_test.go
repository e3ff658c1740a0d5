package image

import (
	"errors"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

func TestLegacyPeerKeepsItsLimits(t *testing.T) {
	type cargo struct{ Flags []bool }

	x, c := newTestCodec(NewKind(schema.MustDefine[cargo]("cargo", 1, schema.WithLimits(schema.Limits{Elements: 10}))))
	c.Create(&cargo{Flags: make([]bool, 11)})

	peer := handoff.Peer{Node: segue.NodeID{1}, Inc: 1}
	large := make([]byte, handoff.MaxRecord+1)

	for _, entry := range []string{"manifests", ExtLargeState, "manifests"} { // an upgrade and a rollback
		x.Introduced(peer.Node, map[string][]byte{entry: nil})
		to := x.Peer(peer)
		_, err := x.EncodeRecord(c, to, Envelope{Ver: 1})

		for name, err := range map[string]error{
			"long list":        codec.WrapLimit(err),
			"large record":     to.CheckSize(c.Addr, large),
			"record and reply": to.CheckResult(c.Addr, large[1:], large[:200<<10]),
		} {
			if refused := entry != ExtLargeState; (refused && !errors.Is(err, segue.ErrTooLarge)) || (!refused && err != nil) {
				t.Errorf("%s for a peer with %q = %v, want refused: %v", name, entry, err, refused)
			}
		}

		if err := to.CheckSize(c.Addr, large[1:]); err != nil {
			t.Errorf("a record at the limit for a peer with %q = %v", entry, err)
		}
	}
}
