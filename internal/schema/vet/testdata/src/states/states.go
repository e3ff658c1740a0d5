// want package:"registers types"

// Package states has types that can be a state, and types that cannot.
package states

import (
	"net/netip"
	"net/url"
	"sync"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
)

type good struct {
	base

	Name   string
	At     time.Time
	Sum    [4]byte
	Tree   *good
	Nest   nest
	Sizes  map[[2]byte][]*int64 `msgpack:"sizes,omitempty"`
	Other  base                 `msgpack:",noinline"`
	Large  section.Map[string, base]
	mu     sync.Mutex    `msgpack:"-"`
	notify chan struct{} `msgpack:"-"`
	_      struct{}
	lock   sync.RWMutex
	Links  map[netip.Addr]*url.URL
	Extra  map[base]any
	Shape  shape
	Secret secret
}

type (
	shape  interface{ area() }
	secret struct{ n int }
	half   struct{ N int }
)

func (base) area() {}

func (half) MarshalText() ([]byte, error) { return nil, nil }

type base struct{ ID uint64 }

type nest []nest

type hidden struct {
	Name  string
	cache int // want `hidden.cache: an unexported field is not encoded: export it. To keep its data`
}

type contained struct {
	Large section.Map[string, chan int] // want `contained.Large: a channel cannot be encoded`
}

type mutex struct {
	Name string
	Mu   *sync.Mutex // want `sync.Mutex: it has only unexported fields. To keep its data`
}

type channel struct {
	C chan int // want `channel.C: a channel cannot be encoded`
}

type function struct {
	F []func() // want `function.F: a function cannot be encoded`
}

type anything struct {
	V *any // want `anything.V: a nil pointer and a pointer to nil have the same encoding`
}

type failing struct {
	Err map[string]error // want `failing.Err: an interface has no fixed shape`
}

type twice struct {
	Name  string
	Title string `msgpack:"Name"` // want `twice.Title: its wire name Name collides with twice.Name`
}

type shadow struct {
	base

	ID uint64 // want `shadow.ID: its wire name ID collides with shadow.base.ID`
}

type pointer struct {
	*base // want `pointer.base: an embedded pointer is ambiguous`
}

type nils struct {
	P *[]int // want `nils.P: a nil pointer and a pointer to nil have the same encoding`
}

type keys struct {
	M map[float64]bool // want `keys.M: map keys cannot contain floats`
}

type imaginary struct {
	C complex128 // want `imaginary.C: a complex128 cannot be encoded`
}

type tagged struct {
	N int `msgpack:",as_array"` // want `tagged.N: the tag option as_array is not supported in a state`
}

type custom struct {
	Addr half // want `custom.Addr: it has method MarshalText without its counterpart`
}

type foreign struct {
	Name string
	List []url.Userinfo // want `url.Userinfo: it has only unexported fields`
}

type outer struct{ Inner []inner }

type inner struct {
	C chan int // want `inner.C: a channel cannot be encoded`
}

type unused struct{ C chan int }

// Errors returns what package schema says about each type.
func Errors() map[string]error {
	schema.Variants(map[string]shape{"base": base{}})
	schema.CodecFor(func(s *secret) (int, error) { return s.n, nil }, func(n int, s *secret) error { s.n = n; return nil })
	schema.MustDefine[good]("good", 1)
	schema.MustDefine[base]("base", 1)

	errs := map[string]error{}
	_, errs["hidden"] = schema.ShapeFor[hidden]()
	_, errs["contained"] = schema.ShapeFor[contained]()
	_, errs["mutex"] = schema.ShapeFor[mutex]()
	_, errs["channel"] = schema.ShapeFor[channel]()
	_, errs["function"] = schema.ShapeFor[function]()
	_, errs["anything"] = schema.ShapeFor[anything]()
	_, errs["failing"] = schema.ShapeFor[failing]()
	_, errs["twice"] = schema.ShapeFor[twice]()
	_, errs["shadow"] = schema.ShapeFor[shadow]()
	_, errs["pointer"] = schema.ShapeFor[pointer]()
	_, errs["nils"] = schema.ShapeFor[nils]()
	_, errs["keys"] = schema.ShapeFor[keys]()
	_, errs["imaginary"] = schema.ShapeFor[imaginary]()
	_, errs["tagged"] = schema.ShapeFor[tagged]()
	_, errs["custom"] = schema.ShapeFor[custom]()
	_, errs["foreign"] = schema.ShapeFor[foreign]()
	_, errs["outer"] = schema.ShapeFor[outer]()
	_, errs["an interface"] = schema.ShapeFor[error]() // want `error: an interface has no fixed shape`

	return errs
}

func generic[T any]() { schema.ShapeFor[T]() }
