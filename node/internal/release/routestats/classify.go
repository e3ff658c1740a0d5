package routestats

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/segue-cluster/segue/node/internal/core/paired"
)

// A request holds what the gates need of a request as it arrived.
type request struct {
	method, host, path string
	query              string
	client             uint64
	canceled           func() error
	rpc                rpcProtocol

	upgrade, probe, secondTry bool
}

type rpcProtocol uint8

const (
	noRPC    rpcProtocol = iota
	grpc                 // every response ends with a grpc-status
	otherRPC             // gRPC-Web and Connect
)

func (s *Stats) describe(r *http.Request) request {
	q := request{method: r.Method, host: r.Host, path: r.URL.Path, query: r.URL.RawQuery, canceled: r.Context().Err}
	q.rpc, q.upgrade = protocolOf(r), wantsUpgrade(r)
	q.probe = s.IsProbe != nil && s.IsProbe(r)
	q.secondTry = s.IsSecondTry != nil && s.IsSecondTry(r)

	if s.ClientOf != nil {
		q.client = s.ClientOf(r)
	}

	return q
}

func protocolOf(r *http.Request) rpcProtocol {
	switch mediaType, _, _ := strings.Cut(r.Header.Get("Content-Type"), "+"); {
	case r.Method != http.MethodPost:
	case mediaType == "application/grpc":
		return grpc
	case strings.HasPrefix(mediaType, "application/grpc-web"), mediaType == "application/connect",
		r.Header.Get("Connect-Protocol-Version") != "":
		return otherRPC
	}

	return noRPC
}

// wantsUpgrade excludes h2c and TLS, which clients offer with ordinary requests and servers may ignore.
func wantsUpgrade(r *http.Request) bool {
	protocol, _, _ := strings.Cut(r.Header.Get("Upgrade"), "/")

	return protocol != "" && !strings.EqualFold(protocol, "h2c") && !strings.EqualFold(protocol, "TLS")
}

func (q *request) wantsBody() bool {
	return q.method != http.MethodHead && q.method != http.MethodOptions
}

// A response holds what a handler has done so far.
type response struct {
	pattern   string // of the route; "" if no router has named one
	status    int    // 0 until the response begins
	took      time.Duration
	mediaType string
	location  string
	page      page
	written   int64
	rpcStatus string
	broken    string // why the response is incomplete

	abandoned bool // the client left before the response began, which causes errors
	complete  bool // the handler has returned, and the client is still there
	flushed   bool
	panicked  bool
}

// classify decides the outcome of a request. It returns [paired.Missing] for whatever was not found, which
// [Stats.attribute] refines.
func classify(q *request, r *response) Run {
	run := classifyHTTP(q, r)
	if q.rpc == noRPC || r.status != http.StatusOK || r.broken != "" || r.abandoned {
		return run
	}

	run.Outcome, run.Lasts = paired.Succeeded, r.rpcStatus == "" && !r.complete && q.canceled() == nil

	switch code := rpcCodes[r.rpcStatus]; {
	case r.rpcStatus == "" && q.rpc == grpc && r.complete:
		run.Outcome, run.Error = paired.Rejected, "no grpc-status"
	case r.rpcStatus == "", r.rpcStatus == "0", !r.complete: // a client that leaves causes errors
	case code.name == "":
		run.Outcome, run.Error = paired.Failed, "grpc-status "+r.rpcStatus
	default:
		run.Outcome, run.Error = code.outcome, "grpc-status "+code.name
	}

	return run
}

func classifyHTTP(q *request, r *response) Run {
	run := Run{Key: q.path, Took: r.took, Panicked: r.panicked}

	switch defect := defectOf(q, r); {
	case r.panicked:
		run.Outcome, run.Error = paired.Failed, r.broken

		return run
	case r.status == 0, r.abandoned:
		run.Outcome = paired.Unanswered
	case r.status >= http.StatusInternalServerError:
		run.Outcome = paired.Failed
	case r.status == http.StatusNotFound, r.status == http.StatusMethodNotAllowed:
		run.Outcome = paired.Missing
	case r.status >= http.StatusBadRequest, q.upgrade && r.status != http.StatusSwitchingProtocols:
		run.Outcome = paired.Rejected
	case defect != "":
		run.Outcome, run.Error = paired.Defective, defect
	case diverts(q, r):
		run.Outcome = paired.Redirected
	case r.status/100 == 2 && r.complete && r.written == 0 && q.wantsBody():
		run.Outcome = paired.Empty
	default:
		run.Lasts = r.status == http.StatusSwitchingProtocols || r.mediaType == "text/event-stream"
	}

	switch {
	case run.Outcome.Timed():
	case q.upgrade:
		run.Error = fmt.Sprint("upgrade failed with status ", r.status)
	default:
		run.Error = fmt.Sprint("status ", r.status)
	}

	return run
}

// rpcCodes holds the values of grpc-status other than OK. Those that correspond to a 5xx status are failures.
var rpcCodes = map[string]struct {
	name    string
	outcome paired.Outcome
}{
	"1":  {"CANCELLED", paired.Rejected},
	"2":  {"UNKNOWN", paired.Failed},
	"3":  {"INVALID_ARGUMENT", paired.Rejected},
	"4":  {"DEADLINE_EXCEEDED", paired.Failed},
	"5":  {"NOT_FOUND", paired.Rejected},
	"6":  {"ALREADY_EXISTS", paired.Rejected},
	"7":  {"PERMISSION_DENIED", paired.Rejected},
	"8":  {"RESOURCE_EXHAUSTED", paired.Rejected},
	"9":  {"FAILED_PRECONDITION", paired.Rejected},
	"10": {"ABORTED", paired.Rejected},
	"11": {"OUT_OF_RANGE", paired.Rejected},
	"12": {"UNIMPLEMENTED", paired.Missing},
	"13": {"INTERNAL", paired.Failed},
	"14": {"UNAVAILABLE", paired.Failed},
	"15": {"DATA_LOSS", paired.Failed},
	"16": {"UNAUTHENTICATED", paired.Rejected},
}
