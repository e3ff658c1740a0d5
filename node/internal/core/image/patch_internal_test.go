package image

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
)

func TestPatchesNeedTheirBaseAtThePeer(t *testing.T) {
	type cart struct {
		Items  []string
		Visits int
	}

	const (
		whole = "whole record"
		first = "patch without a base"
		small = "small patch"
	)

	state := &cart{}
	for i := range 1000 {
		state.Items = append(state.Items, fmt.Sprint("item ", i))
	}

	var (
		now  int64
		held handoff.Sealed
		ver  uint64
		link segue.SessionID
	)

	x, c := newTestCodec(NewKind(schema.MustDefine[cart]("cargo", 1)))
	budget := PatchBudget(0)
	x.Now, x.PatchBudget = func() int64 { return now }, func() int64 { return budget }
	c.Create(state)

	peer := handoff.Peer{Node: segue.NodeID{1}, Inc: 1}

	for i, step := range []struct {
		before func()
		want   string
	}{
		{nil, whole}, // version 1 follows none
		{nil, first},
		{nil, small},
		{func() { link++ }, first},
		{func() { ver++ }, first},
		{func() { now += int64(handoff.PatchWindow) }, small},
		{func() { now += int64(handoff.PatchWindow) + 1 }, first},
		{func() { budget = 1000 }, whole},
		{func() { budget = PatchBudget(0) }, first},
		{nil, small},
	} {
		if step.before != nil {
			step.before()
		}

		ver++
		state.Visits += 100

		p, err := x.EncodePatch(c, x.Peer(peer), link, Envelope{Ver: ver}, true)
		if err != nil {
			t.Fatal(err)
		}

		got, base := whole, held
		held = p.Record
		if p.Record.IsPatch() {
			got = small
			if len(p.Record.Bytes) > 200 {
				got, base = first, handoff.Sealed{}
			}

			held, err = p.Record.Apply(base)
		}

		want, _ := x.EncodeRecord(c, x.Peer(peer), Envelope{Ver: ver})
		if err != nil || got != step.want || !bytes.Equal(held.Bytes, want.Bytes) || (got != whole && !bytes.Equal(p.Whole.Bytes, want.Bytes)) {
			t.Fatalf("step %d sent a %s, want a %s with the whole state; error: %v", i, got, step.want, err)
		}
	}

	now += 2 * int64(handoff.PatchWindow)
	x.Sweep(func(handoff.Peer) bool { return false })

	if n := x.bases.bytes.Load(); n != 0 || len(x.bases.all) > 0 {
		t.Errorf("an idle process keeps a base of %d bytes", n)
	}
}
