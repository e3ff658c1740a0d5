package httpapi

import (
	"context"
	"net/http"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/file/backupfile"
)

// Copies gives access to the copies of state that nodes have retained.
type Copies interface {
	// Copies lists the retained copies.
	Copies(ctx context.Context) admin.Copies
	// FetchCopy writes a retained copy as a backup. It uses open as [Backups].Backup does.
	FetchCopy(ctx context.Context, id string, open func(backupfile.Header) (*backupfile.Writer, error)) error
	// DiscardCopy deletes a retained copy.
	DiscardCopy(ctx context.Context, id string) (admin.Copy, error)
}

func (a *adminHandler) ifCopies(r route) route {
	if a.o.Copies == nil {
		r.handler = noPath
	}

	return r
}

func (a *adminHandler) copies(r *http.Request) (admin.Copies, error) {
	if err := noQuery(r); err != nil {
		return admin.Copies{}, err
	}

	all := a.o.Copies.Copies(r.Context())
	all.Copies = list(all.Copies)

	return all, nil
}

func (a *adminHandler) fetchCopy(w http.ResponseWriter, r *http.Request) {
	var req admin.CopyRequest

	a.streamBackup(w, r, decode(w, r, &req), func(ctx context.Context, open openBackup) error {
		return a.o.Copies.FetchCopy(ctx, req.ID, open)
	})
}

func (a *adminHandler) discardCopy(ctx context.Context, in *inbox[admin.CopyRequest]) (admin.Copy, error) {
	var req admin.CopyRequest
	if err := in.decode(&req); err != nil {
		return admin.Copy{}, err
	}

	return a.o.Copies.DiscardCopy(ctx, req.ID)
}
