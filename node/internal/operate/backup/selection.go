package backup

import (
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

// A selection matches the processes of a backup. Without patterns it matches all.
type selection struct {
	keys     map[segue.Address]bool // selected addresses; true once found
	prefixes []prefix               // a whole kind is selected by an empty prefix
}

type prefix struct {
	segue.Address

	matched bool
}

// overwriteOf checks the selection of a restore, and returns the highest presence that it replaces.
func overwriteOf(o *admin.RestoreSelection) (operator.Presence, error) {
	switch scope := scopeOf(o); {
	case o.All && !scope.All():
		return 0, fmt.Errorf("select either all processes, or keys, prefixes and kinds: %w", segue.ErrBadRequest)
	case o.RemoveCreated && o.Only != "":
		return 0, fmt.Errorf("a restore of only %s processes discards nothing, so it cannot remove any: %w", o.Only, segue.ErrBadRequest)
	case o.Only == admin.RestoreLost:
		return operator.Lost, nil
	case o.Only == admin.RestoreMissing:
		return operator.Absent, nil
	case o.Only != "":
		return 0, fmt.Errorf("cannot restore only %q processes; use %s or %s: %w",
			o.Only, admin.RestoreLost, admin.RestoreMissing, segue.ErrBadRequest)
	case scope.All() && !o.All:
		return 0, fmt.Errorf("the selection is empty; name the keys, prefixes or kinds to replace, or select all: %w", segue.ErrBadRequest)
	}

	return operator.Present, nil
}

func scopeOf(o *admin.RestoreSelection) *backupfile.Scope {
	return &backupfile.Scope{Keys: o.Keys, Prefixes: o.Prefixes, Kinds: o.Kinds}
}

func newSelection(o *backupfile.Scope, names kind.Names) (*selection, error) {
	s := &selection{keys: map[segue.Address]bool{}}

	for _, key := range o.Keys {
		addr, err := segue.ParseAddress(key)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", err, segue.ErrBadRequest)
		}

		addr, _ = names.Canonical(addr)
		s.keys[addr] = false
	}

	add := func(kindName, key string) {
		addr, _ := names.Canonical(segue.Address{Kind: kindName, Key: key})
		s.prefixes = append(s.prefixes, prefix{Address: addr})
	}

	for _, kindName := range o.Kinds {
		add(kindName, "")
	}

	for _, text := range o.Prefixes {
		kindName, key, _ := strings.Cut(text, "/")
		if key == "" {
			return nil, fmt.Errorf("prefix %q is not KIND/PREFIX; to restore a whole kind, select the kind: %w", text, segue.ErrBadRequest)
		}

		add(kindName, key)
	}

	return s, nil
}

// match reports whether a process is selected, and records the patterns that select it.
func (s *selection) match(addr segue.Address) bool {
	_, selected := s.keys[addr]
	if selected {
		s.keys[addr] = true
	}

	for i := range s.prefixes {
		if p := &s.prefixes[i]; p.Kind == addr.Kind && strings.HasPrefix(addr.Key, p.Key) {
			p.matched, selected = true, true
		}
	}

	return selected || len(s.keys)+len(s.prefixes) == 0
}

// unmatched returns an error if a pattern has selected nothing.
func (s *selection) unmatched() error {
	var patterns []string

	for addr, matched := range s.keys {
		if !matched {
			patterns = append(patterns, addr.String())
		}
	}

	for _, p := range s.prefixes {
		if !p.matched {
			patterns = append(patterns, p.Kind+"/"+p.Key+"*")
		}
	}

	if len(patterns) == 0 {
		return nil
	}

	slices.Sort(patterns)

	return fmt.Errorf("the backup has no process that matches %q; correct the selection or use another backup: %w",
		patterns, segue.ErrRefused)
}
