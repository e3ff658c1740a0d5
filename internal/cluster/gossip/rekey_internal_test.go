package gossip

import (
	"bytes"
	"testing"

	"github.com/hashicorp/memberlist"
)

func TestRekeyDropsEveryOtherKey(t *testing.T) {
	t.Parallel()

	keys := make([][]byte, 4)
	for i := range keys {
		keys[i] = bytes.Repeat([]byte{byte(i)}, KeyLen)
	}

	ring, err := memberlist.NewKeyring(keys, keys[0])
	if err != nil {
		t.Fatal(err)
	}

	g := &Gossip{keys: ring}
	if err := g.Rekey("first", keys[0]); err != nil {
		t.Fatal(err)
	}

	if got := ring.GetKeys(); len(got) != 1 {
		t.Errorf("keys = %x, want only the first", got)
	}
}
