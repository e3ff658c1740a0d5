package seguemap

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// A Definition describes a map with values of type V. It is immutable.
type Definition[V any] struct {
	values  *schema.Kind[V]
	entries *schema.Kind[entry]
	codec   codec
}

// Define describes a map. The name is that of its kind and must never change. The version and
// parts describe V, as for [schema.Define].
func Define[V any](name string, version schema.Version, parts ...schema.Part) (*Definition[V], error) {
	if err := segue.ValidateKind(name); err != nil {
		return nil, fmt.Errorf("map name: %w", err)
	}

	values, err := schema.Define[V](name+".value", version, parts...)
	if err != nil {
		return nil, fmt.Errorf("map %s: %w", name, err)
	}

	d := &Definition[V]{values: values, codec: codec{values: values.ForTransfer(), manifest: values.Manifest()}}
	d.entries, err = schema.Define[entry](name, values.Head(), d.codec.stateSteps()...)
	if err != nil {
		return nil, fmt.Errorf("map %s: %w", name, err)
	}

	return d, nil
}

// MustDefine is [Define] for a package-level variable. It panics on an error.
func MustDefine[V any](name string, version schema.Version, parts ...schema.Part) *Definition[V] {
	d, err := Define[V](name, version, parts...)
	if err != nil {
		panic("seguemap: " + err.Error())
	}

	return d
}

// Schema returns the schema of the values, for package schematest.
func (d *Definition[V]) Schema() *schema.Kind[V] { return d.values }

// Kind returns the kind to add to [node.Config]. Pass [node.Mirrors] for entries that must
// survive a crash, and [node.WhenLost] with [node.Empty] to treat lost entries as absent.
func (d *Definition[V]) Kind(options ...node.KindOption) node.Kind {
	return node.NewKind(d.entries, append([]node.KindOption{
		node.WithSchemas(d.values),
		node.Query("get", handleGet, node.Internal(), node.ReplySteps(messageSteps(&d.codec, entryValue)...)),
		node.On("write", d.codec.handleWrite, node.Internal(), node.MessageSteps(messageSteps(&d.codec, writeValue)...)),
		node.On("expire", handleExpire, node.Internal()),
	}, options...)...)
}

// Open returns the map as seen through a node that was configured with [Definition.Kind].
func (d *Definition[V]) Open(n *node.Node) *Map[V] { return &Map[V]{def: d, node: n} }

// encode packs a value with its residue. It also decodes the result, so that no write stores a value that reads
// would reject.
func (d *Definition[V]) encode(v *V, residue schema.Residue) (packed, error) {
	data, err := d.values.Save(v, d.values.Head())
	if err == nil {
		_, err = d.values.Load(data, d.values.Head())
	}

	if err != nil {
		return nil, rejected(err)
	}

	residue, err = residue.Finalize(d.values.Oldest(), anyFutureVersion)
	if err != nil {
		return nil, err
	}

	return d.codec.pack(d.values.Head(), data, residue), nil
}

// decode unpacks a value and its residue. It uses the larger size limits of [schema.Kind.ForTransfer], because a
// conversion step may have grown the value beyond the limits that apply to a write.
func (d *Definition[V]) decode(p packed) (v V, residue schema.Residue, err error) {
	data, residue, err := d.codec.unpack(d.values.Head(), p)
	if err != nil {
		return v, nil, err
	}

	decoded, err := d.codec.values.Decode(data)
	if value, ok := decoded.(*V); ok && err == nil {
		v = *value
	}

	return v, residue, err
}
