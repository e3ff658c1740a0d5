package operator

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/statejson"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// ShowSaved converts the state in the record of a backup to this release, and renders it. No error quotes a masked field.
func (o *Service) ShowSaved(addr segue.Address, r *handoff.Record, memory *membudget.Claim) (view *statejson.View, _ error) {
	k := o.Kinds[addr.Kind]
	if k == nil {
		return nil, fmt.Errorf("this release does not define kind %s", addr.Kind)
	}

	err := image.Isolate(func() error {
		state, err := o.Images.StateOf(addr, r)
		if err == nil {
			view, err = statejson.ShowWithin(state, memory)
		}

		return err
	})

	switch {
	case err == nil:
		return view, nil
	case statejson.Masks(k.StateType) && !errors.Is(err, segue.ErrMemoryLimit):
		return nil, errors.New("this release cannot show the state; " + withheldText)
	}

	return nil, errors.New("this release cannot show the state: " + wire.Clip(err.Error(), host.MaxDeadReason))
}

// CompareSaved compares the states in two records of a process, as this release reads them.
func (o *Service) CompareSaved(addr segue.Address, before, after *handoff.Record) (statejson.Comparison, error) {
	if before.Fingerprint == after.Fingerprint && before.Schema == after.Schema && bytes.Equal(before.State, after.State) &&
		len(before.Piece)+len(after.Piece) == 0 {
		return statejson.Comparison{}, nil
	}

	memory := &membudget.Claim{Pool: o.Memory}
	defer memory.Release()

	was, err := o.ShowSaved(addr, before, memory)
	if err != nil {
		return statejson.Comparison{}, err
	}

	is, err := o.ShowSaved(addr, after, memory)
	if err != nil {
		return statejson.Comparison{}, err
	}

	return statejson.Compare(was, is), nil
}
