package bench

import (
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
)

func TestCartHasTheRequestedSize(t *testing.T) {
	t.Parallel()

	for _, size := range []int{MinSize, DefaultSize, 64 << 10} {
		c := newCart(100_000, size)

		b, err := schema.MustDefine[cartV1](carts, 1).Encode(&c)
		if err != nil {
			t.Fatal(err)
		}

		if len(b) < size*9/10 || len(b) > size*11/10 {
			t.Errorf("a cart of %d bytes has %d", size, len(b))
		}
	}
}
