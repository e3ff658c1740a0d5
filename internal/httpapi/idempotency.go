package httpapi

import (
	"net/http"
	"strings"
)

const headerIdempotencyKey = "Idempotency-Key"

// maxIdempotencyKey is the length that common payment APIs allow, in bytes.
const maxIdempotencyKey = 255

// requestID returns the idempotency key of a call, or "". Segue-Request-Id takes precedence, because a client that
// sends both headers may intend Idempotency-Key for a proxy.
func requestID(r *http.Request) (string, error) {
	id, err := oneHeader(r, headerRequestID)
	if err != nil {
		return "", err
	}

	if id != "" {
		return id, checkRequestID(headerRequestID, id)
	}

	id, err = oneHeader(r, headerIdempotencyKey)
	if err != nil || id == "" {
		return "", err
	}

	if len(id) >= 2 && id[0] == '"' && strings.HasSuffix(id, `"`) { // the IETF draft writes it as a quoted string
		id = id[1 : len(id)-1]
	}

	if id == "" || len(id) > maxIdempotencyKey {
		return "", badRequest("%s has %d characters, want 1 to %d", headerIdempotencyKey, len(id), maxIdempotencyKey)
	}

	return id, nil
}
