package router

import (
	"bytes"
	"testing"

	"github.com/segue-cluster/segue/handoff"
)

// A node of the former version gets the call that it knows: it would refuse another one.
func TestCallIsTracedIfTheOwnerKnows(t *testing.T) {
	t.Parallel()

	encoded := func(trace string, version uint32) []byte {
		e := &envelope{call: callBody{Kind: "page", Key: "home", Request: handoff.Request{N: 1, Base: 1, Trace: trace}}}

		b, err := e.encodeCall(version)
		if err != nil {
			t.Fatal(err)
		}

		return b
	}

	const trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"

	plain := encoded("", handoff.TraceVersion)

	for version, want := range map[uint32]bool{0: false, handoff.TraceVersion - 1: false, handoff.TraceVersion: true} {
		b := encoded(trace, version)
		if got := bytes.Contains(b, []byte(trace)); got != want || (!got && !bytes.Equal(b, plain)) {
			t.Errorf("for version %d a call is %q, want it with its trace: %t", version, b, want)
		}
	}
}

func TestCallOmitsCallersForOlderOwners(t *testing.T) {
	t.Parallel()

	for version, want := range map[uint32]bool{handoff.CallersVersion - 1: false, handoff.CallersVersion: true} {
		e := &envelope{call: callBody{Request: handoff.Request{Callers: "\n\"page/home\""}}}
		if b, err := e.encodeCall(version); err != nil || bytes.Contains(b, []byte("page/home")) != want {
			t.Errorf("version %d: %q, %v", version, b, err)
		}
	}
}
