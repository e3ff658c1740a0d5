package image

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clustertime"
)

// newTestCodec returns a codec with a stopped clock, and a process of its only kind.
func newTestCodec(k Kind) (*Codec, *Content) {
	x := &Codec{Kinds: map[string]*Kind{k.Name: &k}, Now: func() int64 { return 1 }, Time: clustertime.System}

	return x, new(x.NewContent(segue.Address{Kind: k.Name, Key: "a"}))
}
