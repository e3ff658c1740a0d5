package repack

import (
	"testing"

	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func TestWireFormat(t *testing.T) {
	wiretest.Message(t, "growth", &growth{Ceiling: 1, Writer: "add", Before: 2, Added: map[string]int{"trim": -3}})
}
