package kind

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
)

// Resolve parses an address, and finds its kind's handler for the Go type of a message.
func (n Names) Resolve(address string, message any) (segue.Address, *Handler, error) {
	addr, k, err := n.Find(address)
	if err != nil {
		return addr, nil, err
	}

	h, err := k.handlerOf(message)

	return addr, h, err
}

// ResolveName returns the canonical form of an address and its kind's handler with the given name.
func (n Names) ResolveName(addr segue.Address, name string) (segue.Address, *Handler, error) {
	if err := addr.Validate(); err != nil {
		return addr, nil, fmt.Errorf("%w: %w", segue.ErrBadRequest, err)
	}

	addr, k := n.Canonical(addr)
	if k == nil {
		return addr, nil, Unknown(n, addr.Kind)
	}

	h, err := k.HandlerNamed(name)

	return addr, h, err
}

// Named wraps the message of a timer or a send, to select its handler by name instead of by type.
type Named struct {
	Kind, Name string
	Message    any
}

// Route returns the handler of a message, which may be [Named], and the unwrapped message.
func (k *Kind) Route(message any) (*Handler, any, error) {
	m, named := message.(Named)
	if !named {
		h, err := k.handlerOf(message)

		return h, message, err
	}

	if m.Kind != k.Name {
		return nil, nil, fmt.Errorf("message %q is declared for kind %q, not %s: %w", m.Name, m.Kind, k.Name, segue.ErrUnknownMessage)
	}

	h, err := k.HandlerNamed(m.Name)

	return h, m.Message, err
}

// Names maps primary names and aliases to kinds. The cluster uses only primary names: addresses are hashed with
// them, and older releases may not know an alias. Every address from a caller, handler or operator is therefore
// resolved here first.
type Names map[string]*Kind

// Canonical returns addr with the primary name of its kind, and the kind, which is nil if this release lacks it.
func (n Names) Canonical(addr segue.Address) (segue.Address, *Kind) {
	k := n[addr.Kind]
	if k != nil {
		addr.Kind = k.Name
	}

	return addr, k
}

// Find returns the process that an address in text form names, and its kind.
func (n Names) Find(address string) (segue.Address, *Kind, error) {
	addr, err := segue.ParseAddress(address)
	if err != nil {
		return addr, nil, fmt.Errorf("%w: %w", segue.ErrBadRequest, err)
	}

	addr, k := n.Canonical(addr)
	if k == nil {
		return addr, nil, Unknown(n, addr.Kind)
	}

	return addr, k, nil
}

// Unknown returns the error for an undefined kind. It lists the defined ones, since the name may be mistyped.
func Unknown(kinds map[string]*Kind, name string) error {
	return fmt.Errorf("kind %q: this release has only %s: %w",
		name, strings.Join(slices.Sorted(maps.Keys(kinds)), ", "), segue.ErrUnknownKind)
}
