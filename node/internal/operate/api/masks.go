package api

import (
	"strings"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/wire/statejson"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

var _ httpapi.Masker = (*Backend)(nil)

// Masks implements [httpapi.Masker]. It reports true if any kind has masked fields, because messages can carry
// their values to other kinds. A keeper defines no kinds, so it assumes that there are masked fields.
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

// maskExamples hides the example values in a comparison of two releases, for kinds that have masked fields or that
// this node does not define. It hides whole values, because they come from encoded states and messages, which do
// not say which fields are masked.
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
// name comes from an [admin.Difference], and begins with the kind's name.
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
