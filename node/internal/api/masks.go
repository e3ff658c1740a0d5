package api

import (
	"strings"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/wire/statejson"
	"github.com/segue-cluster/segue/node/internal/kind"
)

var _ httpapi.Masker = (*Backend)(nil)

// Masks implements [httpapi.Masker]. One kind decides for all, because values travel in messages.
// A keeper cannot know, and assumes that there are masks.
func (b *Backend) Masks() bool {
	for _, k := range b.Kinds {
		if hasMasks(k) {
			return true
		}
	}

	return len(b.Kinds) == 0
}

func hasMasks(k *kind.Kind) bool {
	for _, h := range k.Handlers {
		if h.ReplyType != nil && statejson.Masks(h.ReplyType) {
			return true
		}
	}

	return statejson.Masks(k.StateType)
}

// maskExamples withholds the values of differences in kinds that have masked fields, or that this node
// does not define. They come from encoded states and messages, which do not show the masks.
func (b *Backend) maskExamples(a *admin.Answers) {
	const withheld = "(masked)"

	for i := range a.Differences {
		d := &a.Differences[i]
		if d.Example != nil && b.masksHandler(d.Handler) {
			d.Example = &admin.DifferenceExample{Key: d.Example.Key, Message: withheld, Old: withheld, New: withheld}
		}
	}
}

// masksHandler reports whether a handler belongs to a kind that has masked fields or is unknown. The handler's
// name is as in a report, and so begins with the kind's name.
func (b *Backend) masksHandler(handler string) bool {
	known := false

	for name, k := range b.Kinds {
		if !strings.HasPrefix(handler, name+".") && !strings.HasPrefix(handler, name+" ") {
			continue
		}

		if hasMasks(k) {
			return true
		}

		known = true
	}

	return !known
}
