package codec

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire"
)

// Limits bounds what is decoded from a peer.
func Limits() wire.Limits { return wire.Limits{Bytes: wire.MaxPayload, Depth: 16} }

// Decode decodes a request and refuses unknown fields. Any failure is a bad request.
func Decode[T any](b []byte) (*T, error) {
	v := new(T)
	if err := wire.Unmarshal(b, v, Limits()); err != nil {
		return nil, fmt.Errorf("%w: %w", segue.ErrBadRequest, err)
	}

	return v, nil
}

// Clip shortens s to the longest text that the ownership table stores.
func Clip(s string) string { return wire.Clip(s, ownership.MaxTextLen) }

// DecodeManifests decodes and validates the schemas that a peer announced.
func DecodeManifests(b []byte) ([]schema.Manifest, error) {
	var list []schema.Manifest
	if err := wire.Unmarshal(b, &list, wire.Limits{Bytes: wire.MaxBulkFrame, Depth: 16}); err != nil {
		return nil, fmt.Errorf("manifest: %w", err)
	}

	for _, m := range list {
		if err := m.Validate(); err != nil {
			return nil, fmt.Errorf("manifest: %w", err)
		}
	}

	return list, nil
}
