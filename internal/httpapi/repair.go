package httpapi

import (
	"context"
	"net/http"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

func (a *adminHandler) getProcess(r *http.Request) (admin.ProcessDetail, error) {
	if err := noQuery(r); err != nil {
		return admin.ProcessDetail{}, err
	}

	addr, _, err := parseProcessPath(r.URL.EscapedPath(), apiwire.StatePrefix, "kind", "key")
	if err != nil {
		return admin.ProcessDetail{}, err
	}

	ctx, cancel := context.WithTimeout(r.Context(), a.o.Timeout)
	defer cancel()

	d, err := a.b.GetProcess(ctx, addr)
	d.Timers, d.Outbox = list(d.Timers), list(d.Outbox)

	return d, err
}

func (a *adminHandler) putProcess(ctx context.Context, in *inbox[admin.PutRequest]) (admin.PutResult, error) {
	var req admin.PutRequest
	if err := in.decodeUpTo(&req, apiwire.MaxPutBody); err != nil {
		return admin.PutResult{}, err
	}

	addr, err := parseProcess(req.Process)
	if err != nil {
		return admin.PutResult{}, err
	}

	if len(req.State) == 0 || string(req.State) == "null" {
		return admin.PutResult{}, badRequest(`"state" is required`)
	}

	if err := checkText(`"etag"`, req.ETag); err != nil {
		return admin.PutResult{}, err
	}

	res, err := a.b.PutProcess(ctx, addr, req)
	res.Changes = list(res.Changes)

	return res, err
}

func (a *adminHandler) patchProcess(ctx context.Context, in *inbox[admin.PatchRequest]) (admin.PutResult, error) {
	var req admin.PatchRequest
	if err := in.decodeUpTo(&req, DefaultMaxBody); err != nil {
		return admin.PutResult{}, err
	}

	addr, err := parseProcess(req.Process)
	if err != nil {
		return admin.PutResult{}, err
	}

	if len(req.Patch) == 0 || req.Patch[0] != '{' {
		return admin.PutResult{}, badRequest(`"patch" must be a JSON object with the fields to change`)
	}

	if err := checkText(`"etag"`, req.ETag); err != nil {
		return admin.PutResult{}, err
	}

	res, err := a.b.PatchProcess(ctx, addr, req)
	res.Changes = list(res.Changes)

	return res, err
}

func (a *adminHandler) callProcess(ctx context.Context, in *inbox[admin.CallRequest]) (admin.CallResult, error) {
	var req admin.CallRequest
	if err := in.decodeUpTo(&req, DefaultMaxBody); err != nil {
		return admin.CallResult{}, err
	}

	addr, err := parseProcess(req.Process)

	switch {
	case err != nil:
	case req.Message == "":
		err = badRequest(`"message" is required`)
	case req.RequestID != "":
		err = checkRequestID(`"request_id"`, req.RequestID)
	}

	if err != nil {
		return admin.CallResult{}, err
	}

	return a.b.CallProcess(ctx, addr, req)
}

func (a *adminHandler) deleteProcesses(w http.ResponseWriter, r *http.Request) {
	var req admin.DeleteRequest

	err := noQuery(r)
	if err == nil {
		err = decode(w, r, &req)
	}

	if err == nil {
		err = checkSelection(&req)
	}

	if err != nil {
		a.position(w)
		a.fail(w, r, err)

		return
	}

	a.sendProcesses(w, r, a.b.DeleteProcesses(r.Context(), req))
}

// checkSelection validates which processes a request deletes. A whole kind needs "all" instead of an empty prefix,
// so that an unset variable in a script cannot delete every process of the kind.
func checkSelection(r *admin.DeleteRequest) error {
	if r.Process != "" && r.Kind == "" && r.Prefix == "" && !r.All {
		_, err := parseProcess(r.Process)

		return err
	}

	if r.Process != "" || r.All == (r.Prefix != "") {
		return badRequest(`give either "process", or "kind" and "prefix", or "kind" and "all"`)
	}

	if err := segue.ValidateKind(r.Kind); err != nil {
		return badRequest(`"kind": %v`, err)
	}

	return nil
}

func parseProcess(process string) (segue.Address, error) {
	addr, err := segue.ParseAddress(process)
	if err != nil {
		return addr, badRequest(`"process": %v`, err)
	}

	return addr, nil
}
