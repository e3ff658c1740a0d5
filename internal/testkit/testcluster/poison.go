package testcluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/text/wiretext"
)

// Poison replaces a process by the record that Segue 0.7.0 made of it after a panic with the given text, if it had no copy to
// restore. The record keeps the present state as the half-changed one.
func Poison(ctx context.Context, operator *admin.Client, process, text string) error {
	var saved, edited bytes.Buffer

	if _, err := operator.Backup(ctx, &saved, nil); err != nil {
		return err
	}

	in, err := backupfile.NewReader(&saved)
	if err != nil {
		return err
	}

	out, err := backupfile.NewWriter(&edited, in.Header)
	if err != nil {
		return err
	}

	for p, err := range in.All() {
		if err == nil && p.Address.String() == process {
			err = addPoisoned(out, p, text)
		}

		if err != nil {
			return err
		}
	}

	_, err = operator.DeleteProcesses(ctx, admin.DeleteRequest{Process: process}) // a poisoned record replaces no live process
	if err := errors.Join(err, out.Close()); err != nil {
		return err
	}

	only := admin.RestoreOptions{Select: &admin.RestoreSelection{Keys: []string{process}}}
	_, err = operator.Restore(ctx, bytes.NewReader(edited.Bytes()), int64(edited.Len()), only, nil)

	return err
}

func addPoisoned(out *backupfile.Writer, p backupfile.Process, text string) error {
	reason := fmt.Sprintf("%s panicked: %s%s: %v", wiretext.HandlerCrash("any"), text, wiretext.StateKept, segue.ErrPoisoned)
	r := handoff.Record{Kind: p.Address.Kind, Codec: handoff.CodecLost, Ext: map[string][]byte{
		handoff.ExtPoisoned: []byte(reason),
		"half-changed":      p.Record,
	}}

	sealed, err := r.Seal(nil, 0)
	if err != nil {
		return err
	}

	return out.AddParts(p.Address, backupfile.Poisoned, sealed.Bytes)
}
