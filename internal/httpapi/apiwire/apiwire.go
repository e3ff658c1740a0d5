// Package apiwire holds the protocol details that the admin client and server share.
package apiwire

import (
	"net/url"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
)

// Error codes that occur only in HTTP responses. Package segue defines the others.
const (
	CodeUnauthorized segue.Code = "unauthorized"
	CodeForbidden    segue.Code = "forbidden"
	CodeNoPath       segue.Code = "no_such_path"
	CodeMethod       segue.Code = "method_not_allowed"
)

// ProcessPath returns the part of a path that names a process.
func ProcessPath(p segue.Address) string {
	key := url.PathEscape(p.Key)
	if key == "." || key == ".." { // servers and proxies would take these as directories
		key = strings.ReplaceAll(key, ".", "%2E")
	}

	return url.PathEscape(p.Kind) + "/" + key
}

// CapturePrefix begins the path that returns a process's redacted state, for use as a fixture.
const CapturePrefix = "/v1/captures/"

// PlacePrefix begins the path of a process's location.
const PlacePrefix = "/v1/processes/"

// Current stands for the newest rollout in a path.
const Current = "current"

// UnixPrefix begins the address of a unix socket.
const UnixPrefix = "unix://"

// TypeJSONL is the media type of JSON Lines.
const TypeJSONL = "application/jsonl"

// TypeSSE is the media type of server-sent events.
const TypeSSE = "text/event-stream"

// EventBeat is the heartbeat interval of the admin API's stream of cluster events.
const EventBeat = 15 * time.Second

// WatchBeat is the heartbeat interval of a watch (a subscription to a query) and of a process's event stream.
const WatchBeat = 5 * time.Second

// HeaderHeartbeat announces the heartbeat interval of a watch, as a Go duration.
const HeaderHeartbeat = "Segue-Heartbeat"

// HeaderActor carries the percent-encoded name of the caller.
const HeaderActor = "Segue-Actor"
