package handoff

import (
	"bytes"
	"net"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
)

// An older target gets only the fields that it supports, because an unknown field would end the stream. The source
// keeps the trace, since it may have to run the request.
func TestForwardIsTracedIfTheTargetKnows(t *testing.T) {
	plain := Frame{Kind: FrameForward, Session: 5, Shard: 7, Process: segue.Address{Kind: "donor", Key: "a"}, Call: 12, Request: exampleRequest()}
	traced := plain
	traced.Request.Trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"

	for _, tt := range []struct {
		conn net.Conn
		want Frame
	}{
		{nil, plain},
		{versioned{version: TraceVersion - 1}, plain},
		{versioned{version: TraceVersion}, traced},
	} {
		x := &session{d: &Driver{cfg: Config{Host: &testHost{}}}, supports: capabilities{trace: speaks(tt.conn, TraceVersion)}}
		sent := traced
		x.adapt([]*Frame{&sent})

		got, err := frame.Append(nil, &sent)
		if err != nil {
			t.Fatal(err)
		}

		want, err := frame.Append(nil, &tt.want)
		if err != nil {
			t.Fatal(err)
		}

		if !bytes.Equal(got, want) {
			t.Errorf("to a target behind %v: %q, want %q", tt.conn, got, want)
		}
	}
}

func TestForwardOmitsDigestForOlderTargets(t *testing.T) {
	for _, digested := range []bool{false, true} {
		f := Frame{Kind: FrameForward, Request: Request{Digest: 1}}
		x := &session{d: &Driver{cfg: Config{Host: &testHost{}}}, supports: capabilities{digest: digested}}

		x.adapt([]*Frame{&f})
		if (f.Request.Digest != 0) != digested {
			t.Errorf("target knows the field: %t; digest %d", digested, f.Request.Digest)
		}
	}
}

func TestForwardOmitsCallersForOlderTargets(t *testing.T) {
	for _, chained := range []bool{false, true} {
		f := Frame{Kind: FrameForward, Request: Request{Callers: "\n\"donor/a\""}}
		x := &session{d: &Driver{cfg: Config{Host: &testHost{}}}, supports: capabilities{callers: chained}}

		x.adapt([]*Frame{&f})
		if (f.Request.Callers != "") != chained {
			t.Errorf("target knows the field: %t; callers %q", chained, f.Request.Callers)
		}
	}
}
