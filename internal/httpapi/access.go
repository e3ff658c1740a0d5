package httpapi

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
	"slices"

	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/internal/text/input"
)

// A LimitedToken is a bearer token with fewer rights than a listener's main (full) token. At [Admin] it is
// read-only, and at [Gateway] it reaches only the listed kinds.
type LimitedToken struct {
	Token string
	Kinds []string
}

type tokenHash = [sha256.Size]byte

// A grant is the form in which a [Guard] stores a token: its hash, and the kinds that it may reach.
type grant struct {
	hash  tokenHash
	kinds []string
}

type grantKey struct{}

// SetLimited replaces the limited tokens, and ends the open requests that they no longer allow. They have no effect on a
// listener without a full token.
func (g *Guard) SetLimited(tokens []LimitedToken) {
	var grants []grant

	for _, t := range tokens {
		grants = append(grants, grantsOf(t)...)
	}

	g.limited.Store(&grants)
	g.reviewAll()
}

// grantsOf returns a grant for each line of t.Token, which holds several tokens during a rotation.
func grantsOf(t LimitedToken) (grants []grant) {
	for _, token := range input.Tokens(t.Token) {
		grants = append(grants, grant{hash: sha256.Sum256([]byte(token)), kinds: slices.Clone(t.Kinds)})
	}

	return grants
}

// grantFor returns the grant of the token with a hash, or nil.
func grantFor(grants []grant, hash tokenHash) *grant {
	for i := range grants {
		if subtle.ConstantTimeCompare(hash[:], grants[i].hash[:]) == 1 {
			return &grants[i]
		}
	}

	return nil
}

// grantOf returns the grant of a request that bears a limited token, and nil for any other request.
func grantOf(ctx context.Context) *grant {
	limits, _ := ctx.Value(grantKey{}).(*grant)

	return limits
}

// ReadOnly reports whether ctx belongs to a request to [Admin] that bears the read-only token.
func ReadOnly(ctx context.Context) bool { return grantOf(ctx) != nil }

// viewable reports whether the read-only token may use an operation. An operation is listed only
// if it changes nothing and reveals no state, no message and no complete list of keys.
func (r route) viewable() bool {
	switch r.id {
	case "getStatus", "getVersion", "listVersions", "countStoredVersions", "listOwners", "listEvents", "listMembers",
		"planRollout", "listRollouts", "getRollout",
		"listQuarantined", "locateProcess", "listDeadLetters", "listLosses", "listCopies", "listBackups",
		"getRaft", "getCookies", "getTrouble", "getTop", "getForecast":
		return true
	}

	return false
}

// A ViewablePage is one of [Options].Pages that the read-only token may open.
type ViewablePage struct{ http.Handler }

// restrict denies an operation to the read-only token, and audits it, unless it is viewable.
func (a *adminHandler) restrict(r route) route {
	if !r.viewable() {
		r.handler = a.audited(r)
	}

	r.handler = a.withholdPanics(r.reports(), r.handler)

	return r
}

func (a *adminHandler) fullTokenOnly(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !ReadOnly(r.Context()) {
			next(w, r)

			return
		}

		a.fail(w, r, problem(apiwire.CodeForbidden,
			"the read-only token cannot change the cluster or read process state; %s %s requires the admin token", r.Method, r.URL.Path))
	}
}

// page serves one of [Options].Pages.
func (a *adminHandler) page(page http.Handler) http.HandlerFunc {
	serve := func(w http.ResponseWriter, r *http.Request) {
		a.position(w)
		a.withholdPanics(true, page.ServeHTTP)(w, r)
	}

	if _, ok := page.(ViewablePage); ok {
		return serve
	}

	return a.fullTokenOnly(serve)
}
