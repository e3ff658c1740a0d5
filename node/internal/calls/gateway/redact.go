package gateway

import (
	"errors"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/calls/router"
)

// Redact returns the problem of an error as the service's end users may see it. It keeps the text only of a declared error.
// Others may quote a state, a panic or the names of nodes.
func Redact(err error) admin.Problem {
	p := httpapi.ProblemOf(err)
	if !p.Application {
		p.Detail, p.Next = p.Title, ""
	}

	if errors.Is(err, router.ErrPoisonRequest) {
		p.RetryAfter = 0
	}

	return p
}
