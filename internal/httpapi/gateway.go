package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/internal/text/input"
)

// Query parameters of the gateway. They replace the body and headers, which a browser's EventSource cannot send.
const (
	paramMessage        = "message"
	paramMessageVersion = "message_version"
	paramReplyVersion   = "reply_version"
	paramIntegers       = "integers"
)

// headerIntegers asks for 64-bit and big integers as strings.
const headerIntegers = "Segue-Integers"

const adviceMaxBody = "send a smaller message, or raise the node setting gateway-max-body"

type gateway struct {
	c     Caller
	o     Options
	conns sseConns
	share fairShare
}

// Gateway returns the handler of calls; doc.go describes them. Cross-origin browser requests
// are refused unless Options.Origins allows them.
func Gateway(c Caller, o Options) *Guard {
	g := &gateway{c: limitedCaller{c}, o: o.withDefaults(DefaultCallTimeout), conns: sseConns{limit: MaxWatchers, closing: o.Closing}}
	g.conns.admit, g.conns.count = o.AdmitFollower, o.CountFollowers
	g.o.Timeout = min(g.o.Timeout, MaxCallTimeout)

	calls := methods{http.MethodPost: g.call, http.MethodGet: g.watch}
	streams := methods{http.MethodGet: g.follow}
	description := methods{http.MethodGet: serveGatewayDocument(g.o)}

	// No ServeMux: it would redirect paths whose key is "." or "..".
	guarded := newGuard(g.o, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == pathOpenAPI:
			description.ServeHTTP(w, r)
		case strings.HasPrefix(r.URL.EscapedPath(), apiwire.StreamPrefix):
			streams.ServeHTTP(w, r)
		default:
			calls.ServeHTTP(w, r)
		}
	}))
	guarded.cors = newCORS(o.Origins)
	guarded.anyHost = true // accept any Host header, because services reach the gateway by DNS name
	guarded.streamMethod = http.MethodGet
	g.share.inFlight = map[segue.Address]processShare{}
	g.share.owners, g.share.owner = map[segue.NodeID]ownerShare{}, o.RemoteOwner
	g.share.free = func() int { return cap(guarded.inFlight) - len(guarded.inFlight) + 1 }

	return guarded
}

func (g *gateway) call(w http.ResponseWriter, r *http.Request) {
	memory := &membudget.Claim{Pool: g.o.Memory}
	defer memory.Release()

	res, err := g.run(w, r, memory)
	memory.Keep(cap(res.Body))

	if res.Owner != "" {
		w.Header().Set(headerOwner, res.Owner)
	}

	if res.Token != (segue.Token{}) {
		w.Header().Set(headerToken, res.Token.String())
	}

	switch {
	case errors.Is(err, errPassed):
	case err != nil:
		g.fail(w, r, err)
	case len(res.Body) == 0:
		writeBytes(w, http.StatusOK, "application/json", []byte("null"))
	default:
		writeBytes(w, http.StatusOK, "application/json", res.Body)
	}
}

func (g *gateway) run(w http.ResponseWriter, r *http.Request, memory *membudget.Claim) (_ Result, err error) {
	to, message, err := ParseCallPath(r.URL.EscapedPath())
	if err != nil {
		return Result{}, err
	}

	form, err := formOf(r)
	if err != nil {
		return Result{}, err
	}

	id, err := requestID(r)
	if err != nil {
		return Result{}, err
	}

	timeout, err := g.timeout(r)
	if err != nil {
		return Result{}, err
	}

	if err := g.share.enter(to); err != nil {
		return Result{}, err
	}
	defer func() { g.share.leave(to, err == nil || errors.Is(err, errPassed)) }()

	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()

	body, err := readBody(w, r, memory, g.o.MaxBody, adviceMaxBody)
	if err != nil {
		return Result{}, err
	}

	if len(bytes.TrimSpace(body)) == 0 {
		body = nil
	} else if err := checkJSON(body); err != nil {
		return Result{}, err
	}

	if pass := g.detour(r, &Need{Kind: to.Kind, Handler: message, Body: body, Form: form, Timeout: timeout}); pass != nil {
		if err := passCall(w, r, pass, body); err != nil {
			return Result{}, err
		}
	}

	return g.c.Call(membudget.With(ctx, memory), to, message, body, id, form)
}

// formOf returns the schema versions and the integer format that a request asks for. It rejects any other query
// parameter, unless extra lists it.
func formOf(r *http.Request, extra ...string) (form Form, err error) {
	var params url.Values

	if r.URL.RawQuery != "" {
		params = r.URL.Query()
	}

	for name, values := range params {
		known := append([]string{paramMessageVersion, paramReplyVersion, paramIntegers}, extra...)
		if !slices.Contains(known, name) || len(values) > 1 {
			return form, badRequest("unknown or repeated query parameter %q (known: %s, each once)", name, strings.Join(known, ", "))
		}
	}

	form.Message, err = version(r, headerMessageVersion, params, paramMessageVersion)
	if err == nil {
		form.Reply, err = version(r, headerReplyVersion, params, paramReplyVersion)
	}

	if err == nil {
		form.Quoted, err = quoted(r, params)
	}

	return form, err
}

// setting reads a value from a header or a query parameter, and returns the name of the one that
// gave it. The name is empty if neither did.
func setting(r *http.Request, header string, params url.Values, param string) (name, value string, err error) {
	value, err = oneHeader(r, header)

	switch {
	case err != nil || (value == "" && !params.Has(param)):
		return "", "", err
	case value == "":
		return param, params.Get(param), nil
	case params.Has(param) && params.Get(param) != value:
		return "", "", badRequest("%s %q contradicts %s %q; send only one", header, value, param, params.Get(param))
	}

	return header, value, nil
}

// quoted reports whether a client wants wide integers as strings.
func quoted(r *http.Request, params url.Values) (bool, error) {
	name, s, err := setting(r, headerIntegers, params, paramIntegers)
	if name != "" && s != "string" && s != "number" {
		err = badRequest("%s %q must be string or number", name, s)
	}

	return s == "string", err
}

// version reads a schema version. It is 0 if none is given.
func version(r *http.Request, header string, params url.Values, param string) (uint32, error) {
	name, s, err := setting(r, header, params, param)
	if name == "" {
		return 0, err
	}

	v, err := strconv.ParseUint(s, 10, 32)
	if err != nil || v == 0 {
		return 0, badRequest("%s %q is not a version number, such as 1 or 2", name, s)
	}

	return uint32(v), nil
}

// timeout returns how long the call may take.
func (g *gateway) timeout(r *http.Request) (time.Duration, error) {
	s, err := oneHeader(r, headerTimeout)
	if err != nil || s == "" {
		return g.o.Timeout, err
	}

	d, err := input.Duration(s)
	if err != nil || d <= 0 || d > MaxCallTimeout {
		return 0, badRequest("%s %q must be a duration from 1ns to %s, such as 250ms or 10s", headerTimeout, s, MaxCallTimeout)
	}

	return d, nil
}

func (g *gateway) fail(w http.ResponseWriter, r *http.Request, err error) {
	WriteProblem(w, g.problemOf(r, err))
}

// problemOf converts an error for a client.
func (g *gateway) problemOf(r *http.Request, err error) admin.Problem {
	p := ProblemOf(err)

	switch {
	case p.Code == segue.ErrInternal.Code():
		p.Detail = "internal error; see the node's log" // the cause may reveal internals
	case grantOf(r.Context()) != nil && !aboutRequest(err):
		p = RedactedProblemOf(err)
	default:
		return p
	}

	g.o.Logger.Log(r.Context(), LevelOf(p.Code), "call failed", "path", r.URL.Path, "err", err)

	return p
}

// aboutRequest reports whether the text of an error describes only the client's request: this package has refused it, or it
// has failed before a handler ran.
func aboutRequest(err error) bool {
	_, own := errors.AsType[*admin.ProblemError](err)
	code := segue.CodeOf(err)

	return own || (!errors.Is(err, segue.ErrApplied) &&
		(code == segue.ErrBadRequest.Code() || code == segue.ErrUnknownKind.Code() || code == segue.ErrUnknownMessage.Code()))
}

// oneHeader returns the value of a header that may be given once, "" if it was
// not.
func oneHeader(r *http.Request, name string) (string, error) {
	values := r.Header.Values(name)
	if len(values) > 1 {
		return "", badRequest("the header %s is given %d times", name, len(values))
	}

	if len(values) == 0 {
		return "", nil
	}

	if values[0] == "" {
		return "", badRequest("the header %s is empty", name)
	}

	return values[0], nil
}

// checkJSON rejects invalid JSON before it is forwarded to the owner.
func checkJSON(body []byte) error {
	if json.Valid(body) {
		return nil
	}

	var raw json.RawMessage

	return badRequest("the body is not JSON: %s", explain(json.Unmarshal(body, &raw)))
}
