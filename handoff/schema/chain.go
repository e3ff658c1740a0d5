package schema

import (
	"reflect"
	"sync"

	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/internal/wire"
)

// A chain is a validated definition: everything about a kind that does not need its Go type at compile time. It is
// immutable.
type chain struct {
	name         string
	head, oldest Version
	versions     []revision // oldest to head
	steps        []*step    // the step from oldest, from oldest+1, ...
	shortcuts    []*shortcut
	division     *division // converts container entries in chunks; nil without containers
	newHead      func() any
	validate     func(v any) error // the [Validate] function, or nil; v is a pointer
	afterLoad    func(v any) error // the [AfterLoad] hook, or nil; v is a pointer
	limits       wire.Limits
	inner        wire.Limits // limits for the value of one field
	trusted      bool        // has the much higher limits of [Kind.ForTransfer]
	maxBytes     int
	maxResidue   int
	jsonErr      error // why the type has no JSON form
	docs         sync.Pool
	splices      syncmap.Map // cache of precomputed conversions: [2]Version or reversibleKey -> *splice
	jsonTypes    syncmap.Map // Version -> reflect.Type
}

// A revision is the type and shape of one version.
type revision struct {
	typ    reflect.Type // nil if the shape is only derived from ops
	shape  Shape
	print  Fingerprint
	fields Fields // nil if the version is not a struct
	slots  []slot // the fields in encoding order
}

// A step joins two versions. It has either ops or a typedStep, or neither if it is a [Restart], which discards the
// state.
type step struct {
	from    Version
	note    string
	ops     []Op
	touches []string // the fields that a [Func] step may modify
	typed   *typedStep
	bridge  *bridge // converts by field name; set only under "segue dev"
	exit    Verdict // "" if the step is reversible

	older, newer *node // the shapes of both versions, with the hints for residue from [KeyBy] and [Group]
	loss         Loss  // the lossy directions of all ops
	moves        bool  // the ops can run in one pass over the encoded bytes, as a [splice]
	exact        bool  // needs no residue, as the state itself keeps what would be lost ([wire.OwnResidue])
}

// loses reports whether running the step in direction d may lose data that belongs in the residue.
func (s *step) loses(d Direction) bool { return s.exit == "" && !s.exact && s.loss.In(d) }

// side returns the input shape for direction d.
func (s *step) side(d Direction) *node {
	if d == Up {
		return s.older
	}

	return s.newer
}

// A typedStep holds the two functions of a [Typed] step, wrapped to take and return pointers to Go values.
type typedStep struct {
	older, newer end
	up, down     func(c *Ctx, v any) (any, error)
}

// An end is one side of a typed step.
type end struct {
	typ  reflect.Type
	zero func() any // a pointer to a new value
}

// input returns the input side for direction d.
func (t *typedStep) input(d Direction) end {
	if d == Up {
		return t.older
	}

	return t.newer
}

// run takes the step in direction d.
func (t *typedStep) run(c *Ctx, v any, d Direction) (any, error) {
	if d == Up {
		return t.up(c, v)
	}

	return t.down(c, v)
}

// docs describes what the step does, for people.
func (s *step) docs() []OpDoc {
	if s.exit == VerdictRestart {
		return []OpDoc{{Text: "start anew", Loss: LossUp | LossDown}}
	}

	if s.typed != nil {
		return []OpDoc{{
			Text: "turn " + s.typed.older.typ.String() + " into " + s.typed.newer.typ.String(),
			Loss: LossUp | LossDown,
		}}
	}

	docs := make([]OpDoc, len(s.ops))
	for i, op := range s.ops {
		docs[i] = op.Doc()
	}

	return docs
}

// knows reports whether v is in the chain.
func (c *chain) knows(v Version) bool { return v >= c.oldest && v <= c.head }

// at returns the revision of v, which must be in the chain.
func (c *chain) at(v Version) *revision { return &c.versions[v-c.oldest] }

// stepFrom returns the step between v and v+1, both in the chain.
func (c *chain) stepFrom(v Version) *step { return c.steps[v-c.oldest] }
