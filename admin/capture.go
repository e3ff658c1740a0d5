package admin

import (
	"context"
	"net/http"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// Capture is the redacted state of a live process: strings, numbers and times are replaced by
// values of the same shape.
type Capture struct {
	Kind    string `json:"kind"`
	Version uint32 `json:"version"` // of the schema
	State   []byte `json:"state"`   // in fixture format; base64 in JSON
	// Kept lists the fields left unredacted because the state would otherwise be invalid.
	Kept []string `json:"kept"`
}

// Capture returns the redacted state of a process.
func (c *Client) Capture(ctx context.Context, process segue.Address) (Capture, error) {
	return fetch[Capture](ctx, c, http.MethodGet, apiwire.CapturePrefix+apiwire.ProcessPath(process), nil)
}

// maxCaptureResponse is the size limit of a response with a [Capture], in bytes. It fits the largest state, 1 GiB,
// in base64.
const maxCaptureResponse = 3 << 29

// responseLimit returns the size limit of a response that is decoded into out.
func responseLimit(out any) int64 {
	if _, ok := out.(*Capture); ok {
		return maxCaptureResponse
	}

	return maxResponse
}
