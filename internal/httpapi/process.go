package httpapi

import (
	"context"
	"net/http"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

func (a *adminHandler) quarantined(r *http.Request) ([]admin.Process, error) {
	return list(a.b.Quarantined()), noQuery(r)
}

func (a *adminHandler) retry(ctx context.Context, in *inbox[admin.ProcessRequest]) (admin.Process, error) {
	return a.process(ctx, in, a.b.RetryProcess)
}

func (a *adminHandler) reset(ctx context.Context, in *inbox[admin.ProcessRequest]) (admin.Process, error) {
	return a.process(ctx, in, a.b.ResetProcess)
}

// process changes the process that the body names.
func (a *adminHandler) process(
	ctx context.Context, in *inbox[admin.ProcessRequest], change func(ctx context.Context, addr segue.Address) (admin.Process, error),
) (admin.Process, error) {
	var req admin.ProcessRequest
	if err := in.decode(&req); err != nil {
		return admin.Process{}, err
	}

	addr, err := parseProcess(req.Process)
	if err != nil {
		return admin.Process{}, err
	}

	return change(ctx, addr)
}
