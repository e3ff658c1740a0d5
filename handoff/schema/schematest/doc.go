// Package schematest checks the properties of a kind's conversion functions that package
// schema cannot verify statically. Use it in the service's own tests:
//
//	func TestCampaign(t *testing.T) {
//		schematest.Run(t, campaignSchema(), schematest.Sample("full", sample()))
//	}
//
// [Run] converts fixtures and generated values from every supported version to every other
// one.
//
// # Laws
//
//   - Totality: no step fails or panics, and the result is within the limits, decodes strictly
//     and satisfies the kind's invariant.
//   - GetPut: a round trip to another version returns the original, unless the outbound
//     conversion is lossy.
//   - PutGet: converting a result back and forth again reproduces it, unless the reverse
//     conversion is lossy.
//   - Bounded loss: a second round trip changes nothing more than the first.
//   - Residue: with residue, as on a node, every round trip returns the original. Residue does
//     not affect the converted state.
//   - Shortcut: a shortcut has the same result as the steps that it skips.
//   - Determinism: the same state yields the same bytes.
//   - No mutation: the input is neither modified nor retained.
//   - Pass-through: decoding and encoding reproduces the original bytes.
//   - No nil map: an upgrade brings no nil map into a state that had none, except for [NilMaps].
//   - Same value: a [Sample], or a value of the head from [Gen], decodes to an equal Go value.
//     See [schema.Survives].
//
// Without a Gen, interfaces and types with their own encoding take the values that they have
// in the samples, and zero values.
//
// An upgrade counts as lossy if an op is lossy only in that direction, as [schema.Drop] is, or
// if [Loses] lists it. A downgrade counts as lossy if any op says so. Conversion functions
// must otherwise upgrade losslessly, because a rollback must restore the original.
//
// All versions are tested, or those in a [Window]. Versions at or below a [schema.Restart] are
// skipped. States below a [schema.OneWay] step must upgrade and must fail to downgrade; those
// versions need a [Gen].
//
// # Fixtures
//
// A fixture is a state encoded by the release that introduced its version, stored in
// testdata/<kind>/v<version>/<name>.msgpack. Every version needs one. Existing files are never
// rewritten; set UPDATE_GOLDEN=1 to write missing ones.
//
// # The lock
//
// [Lock] checks a service's schemas against state.lock, which records the versions of all
// releases; see package lock. "segue state freeze" runs that test to write the lock, missing
// fixtures, state.md, and state_guard.go, which stops compiling when an encoded type changes.
//
// # Limitations
//
//   - Only fixtures and generated values are tested.
//   - A change of meaning without a change of shape violates no law. A fixture with a [Sample]
//     of the same name may detect it.
package schematest
