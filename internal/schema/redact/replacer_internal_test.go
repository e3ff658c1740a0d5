package redact

import (
	"math"
	"reflect"
	"testing"
)

func TestIntegersNearTheirLimitAreReplaced(t *testing.T) {
	t.Parallel()

	type numbers struct {
		Small int8
		Port  uint16
		ID    uint64
	}

	for secret := range byte(20) {
		r, n := replacer{secret: [32]byte{secret}}, numbers{-120, 65000, math.MaxUint64 - 1}

		for _, field := range reflect.ValueOf(&n).Elem().Fields() {
			r.set(field)
		}

		if r.failed || n.Small > -100 || n.Port < 10_000 || n.ID >= math.MaxUint64-1 {
			t.Fatalf("replaced by %+v, failed: %v", n, r.failed)
		}
	}
}
