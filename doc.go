// Package segue moves the live state of a service from one release to the next. This package has
// the errors and identifiers that all others share. A service starts with packages node and
// handoff/schema, and needs this one to tell the outcomes of a call apart:
//
//	var (
//		Cart  = schema.MustDefine[cart]("cart", 1)
//		Total = node.DeclareQuery[struct{}, int](Cart, "total")
//	)
//
//	total, err := Total.Call(ctx, n, "42", struct{}{})
//	if errors.Is(err, segue.ErrNotFound) {
//		// There is no cart 42.
//	}
//
// Most callers test only for [ErrNotFound], [ErrHandler] and [ErrOutcomeUnknown]. [DeclareError]
// and [DeclareErrorType] let a handler's own errors keep their identity between nodes.
//
// # Packages for services
//
// Every service imports the first three:
//
//	node                       kinds, handlers, calls, and the main function
//	handoff/schema             the versions of a state, and the steps between them
//	handoff/schema/schematest  the test of those steps
//
//	seguetest                  clusters and single turns in tests
//	seguemap                   a typed map that needs no handlers
//	node/live, stream          events and calls for browsers; the items of a stream
//	handoff/section            containers for large states
//	store/pgstore              state in PostgreSQL
//	otelsegue                  OpenTelemetry traces; a separate module
//
// Programs outside the cluster call processes with package client, and operate the cluster with
// package admin. The file docs/reference/api.txt lists the supported names, without packages cluster
// and handoff, which implement Segue, and names whose comment says "Unsupported". ARCHITECTURE.md
// describes every package, and docs/README.md is the manual.
//
// # Other names
//
//   - Address a process: [Address], [ParseAddress], [ValidateKind], [ShardOf].
//   - Fence writes to other systems: [Token], [ParseToken].
//   - Carry errors over a protocol of your own: [Code], [CodeOf], [FromCode].
//   - Read the admin API: [NodeName], [ParseNodeName], [NodeID], [ParseNodeID], [ShardID], [Revision].
//
// This package imports only the standard library and starts no goroutines. Its values are safe
// for concurrent use.
package segue
