// Package vet provides an analyzer that reports types that cannot be a state, message or
// reply, and fields that would be lost when a process moves.
//
// It checks the types that are passed to package schema and to the handlers of package node.
// Run it with go vet:
//
//	go mod edit -tool github.com/segue-cluster/segue/cmd/segue-vet && go mod tidy
//	go vet -vettool="$(go tool -n segue-vet)" ./...
//
// It is also available as a golangci-lint plugin; see handoff/schema/vet/golangci.
//
// # Guarantees
//
//   - It reports only what schema.Define would reject, but earlier and at the field's
//     position.
//
// # Limitations
//
//   - It skips a type argument that is itself a type parameter, as in a generic wrapper of schema.Define.
//   - It does not compare a type with earlier versions; state.lock does that.
package vet
