package gateway

import (
	"errors"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/calls/router"
)

// Redact returns the problem of an error as the service's end users may see it. See [httpapi.RedactedProblemOf].
func Redact(err error) admin.Problem {
	p := httpapi.RedactedProblemOf(err)
	p.Next = ""

	if errors.Is(err, router.ErrPoisonRequest) {
		p.RetryAfter = 0
	}

	return p
}
