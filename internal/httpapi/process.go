package httpapi

import (
	"context"
	"net/http"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

func (a *adminHandler) quarantined(r *http.Request) (any, error) {
	return list(a.b.Quarantined()), noQuery(r)
}

func (a *adminHandler) retry(ctx context.Context, in *inbox) (any, error) {
	return a.process(ctx, in, a.b.RetryProcess)
}

func (a *adminHandler) reset(ctx context.Context, in *inbox) (any, error) {
	return a.process(ctx, in, a.b.ResetProcess)
}

// process changes the process that the body names.
func (a *adminHandler) process(
	ctx context.Context, in *inbox, change func(ctx context.Context, addr segue.Address) (admin.Process, error),
) (any, error) {
	var req admin.ProcessRequest
	if err := in.decode(&req); err != nil {
		return nil, err
	}

	addr, err := parseProcess(req.Process)
	if err != nil {
		return nil, err
	}

	return change(ctx, addr)
}
