package backup

import (
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

// A selection matches the processes of a backup. Without patterns it matches all.
type selection struct {
	keys      map[segue.Address]bool // selected addresses; true once found in the backup
	prefixes  []prefix               // a whole kind is selected by an empty prefix
	overwrite operator.Presence
}

type prefix struct {
	segue.Address

	matched bool
}

func newSelection(o *admin.RestoreSelection, names kind.Names) (*selection, error) {
	s := &selection{keys: map[segue.Address]bool{}}

	switch o.Only {
	case admin.RestoreLost:
		s.overwrite = operator.Lost
	case admin.RestoreMissing:
		s.overwrite = operator.Absent
	case "":
		s.overwrite = operator.Present
		if len(o.Keys)+len(o.Prefixes)+len(o.Kinds) == 0 {
			return nil, fmt.Errorf("the selection is empty; name the keys, prefixes or kinds to replace: %w", segue.ErrBadRequest)
		}
	default:
		return nil, fmt.Errorf("cannot restore only %q processes; use %s or %s: %w",
			o.Only, admin.RestoreLost, admin.RestoreMissing, segue.ErrBadRequest)
	}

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
