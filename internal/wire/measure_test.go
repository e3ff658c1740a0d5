package wire_test

import (
	"bytes"
	"math"
	"runtime"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/wire"
)

type vertex struct {
	Data        []byte `msgpack:"d,omitempty"`
	Left, Right *vertex
	List        []vertex          `msgpack:"l,omitempty"`
	Map         map[string]vertex `msgpack:"m,omitempty"`
}

func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats

	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)

	return after.TotalAlloc - before.TotalAlloc
}

func TestStateDepthLimit(t *testing.T) {
	var list *vertex
	for range wire.MaxStateDepth {
		list = &vertex{Left: list}
	}

	b, err := wire.AppendState(nil, list)
	if err != nil {
		t.Fatal(err)
	}

	var back vertex
	if err := wire.Unmarshal(b, &back, wire.TransferLimits()); err != nil {
		t.Fatal(err)
	}

	if again, err := wire.AppendState(nil, &back); err != nil || !bytes.Equal(again, b) {
		t.Errorf("the decoded list encodes to %d bytes, %v, want the original %d", len(again), err, len(b))
	}

	if err := wire.Scan(b, wire.Limits{}); wire.ClassOf(err) != wire.Depth {
		t.Errorf("Scan with the default limits = %v, want class %v", err, wire.Depth)
	}

	if err := wire.Check(list, 100); wire.ClassOf(err) != wire.Budget {
		t.Errorf("Check with a small budget = %v, want class %v", err, wire.Budget)
	}

	if _, err := wire.AppendState(nil, &vertex{Left: list}); wire.ClassOf(err) != wire.Depth || len(err.Error()) > 500 {
		t.Errorf("AppendState of one more level = %.600v, want a short error of class %v", err, wire.Depth)
	}
}

func TestUnencodableStateIsRefusedCheaply(t *testing.T) {
	data := make([]byte, 1<<20)
	branching := &vertex{Data: data}
	list := make([]vertex, 2)
	table := map[string]vertex{}
	branching.Left, branching.Right = branching, branching
	list[0].List, list[1].List = list, list
	table["a"], table["b"] = vertex{Map: table}, vertex{Map: table}

	shared := &vertex{Data: data}
	for range 40 {
		shared = &vertex{Left: shared, Right: shared}
	}

	for name, tt := range map[string]struct {
		v    *vertex
		want string
	}{
		"branching cycle":     {branching, "contains itself"},
		"slice cycle":         {&list[0], "contains itself"},
		"map cycle":           {&vertex{Map: table}, "contains itself"},
		"exponential sharing": {shared, "too large"},
	} {
		var (
			state struct{ Entries section.Map[int, *vertex] }
			errs  [3]error
		)

		used := allocatedBy(func() {
			state.Entries.Set(1, tt.v) // copies the value
			_, errs[0] = wire.AppendState(nil, tt.v)
			errs[1], errs[2] = wire.Check(tt.v, math.MaxInt), wire.Check(&state, math.MaxInt)
		})
		if used > 128<<20 {
			t.Errorf("%s: allocated %d bytes", name, used)
		}

		for i, err := range errs {
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%s: error %d = %v, want %q", name, i, err, tt.want)
			}
		}
	}
}

func TestCheckSizeLimit(t *testing.T) {
	block := make([]byte, 1<<20)

	var blocks [][]byte
	for range wire.MaxState>>20 - 1 {
		blocks = append(blocks, block)
	}

	if err := wire.Check(&blocks, math.MaxInt); err != nil {
		t.Errorf("Check just below the limit = %v", err)
	}

	blocks = append(blocks, block)
	if err := wire.Check(&blocks, math.MaxInt); wire.ClassOf(err) != wire.TooLarge {
		t.Errorf("Check just above the limit = %v, want class %v", err, wire.TooLarge)
	}
}

func TestTransferLimitsDoNotTrustLengths(t *testing.T) {
	for _, b := range []string{"\x81\xa1l\xdd\x10\x00\x00\x00", "\x81\xa1m\xdf\x10\x00\x00\x00", "\x81\xa1d\xc6\x10\x00\x00\x00"} {
		var err error

		used := allocatedBy(func() { err = wire.Unmarshal([]byte(b), new(vertex), wire.TransferLimits()) })
		if wire.ClassOf(err) != wire.Truncated || used > 1<<20 {
			t.Errorf("Unmarshal(%q) = %v after allocating %d bytes, want class %v", b, err, used, wire.Truncated)
		}
	}
}

func TestAppendInSteps(t *testing.T) {
	text := strings.Repeat("1234567", 1<<19)

	for _, n := range []int{0, 1 << 20, 1<<20 + 1, 2 << 20, len(text)} {
		if got := wire.Append([]byte(text[:n]), text[n:]); string(got) != text {
			t.Errorf("Append to the first %d bytes does not restore the text", n)
		}
	}
}
