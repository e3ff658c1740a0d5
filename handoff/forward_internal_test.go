package handoff

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/wire"
)

// The target needs these fields to continue a trace, and to refuse a cycle of calls or a reused request ID.
func TestForwardKeepsTraceCallersAndDigest(t *testing.T) {
	want := Request{N: 1, Base: 1, Trace: "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01", Callers: "\n\"donor/b\"", Digest: 7}
	sent := Frame{Kind: FrameForward, Session: 5, Shard: 7, Process: segue.Address{Kind: "donor", Key: "a"}, Call: 12, Request: want}

	x := &session{d: &Driver{cfg: Config{Host: &testHost{}}}}
	x.adapt([]*Frame{&sent})

	b, err := frame.Append(nil, &sent)
	if err != nil {
		t.Fatal(err)
	}

	typ, payload, err := wire.NewReader(bytes.NewReader(b)).Next()
	if err != nil {
		t.Fatal(err)
	}

	got, err := frame.Decode(typ, payload, 0)
	if diff := cmp.Diff(want, got.Request); err != nil || diff != "" {
		t.Errorf("Decode = %v, with the request (-want +got):\n%s", err, diff)
	}
}
