//go:build kubernetes && linux

package kubernetes_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

// The test rotates the Secret by the steps of the guide. The restarts for the new token also prove that new pods join with the new cookie.
func TestRotatedSecret(t *testing.T) {
	t.Parallel()

	i := install(t)
	tr, id := i.write(), i.onlyCluster().ID
	cookie, token := identity.GenerateCookie(), identity.GenerateCookie()

	i.patchSecret(`{"stringData": {"cookie.next": %q, "gateway-token": %q}}`, cookie, tr.token+"\n"+token)

	next := i.awaitCookies("the pods see cookie.next", func(n admin.CookieNode) bool { return n.Next != "" }).Next

	_, err := i.try("kubectl", "exec", "deployment/"+app, "--", "/segue", "cookie", "rotate", "--timeout", patience.String())
	if err == nil || !strings.Contains(err.Error(), "replace /run/segue/cookie first") {
		t.Fatalf("want the rotation to stop while the Secret has the old cookie, got: %v", err)
	}

	i.patchSecret(`{"stringData": {"cookie": %q}, "data": {"cookie.next": null}}`, cookie)
	i.awaitCookies("the pods see the new cookie", func(n admin.CookieNode) bool { return n.Uses == next && n.File == next })
	i.segue("cookie", "rotate", "--timeout", patience.String())
	i.awaitCookies("the old cookie is refused", func(n admin.CookieNode) bool { return slices.Equal(n.Accepts, []string{next}) })

	i.restart()
	tr.verifyFlawless()

	old := tr.token

	i.patchSecret(`{"stringData": {"gateway-token": %q}}`, token)
	tr = i.write()

	i.restart()
	i.requireCluster(id)
	tr.verifyFlawless()

	r, err := fleet.Post(t.Context(), podClient, "http://"+tr.addr+"/v1/call/page/p0/visit", "{}", "Authorization", "Bearer "+old)
	if r.Status != http.StatusUnauthorized {
		t.Errorf("the old token gets status %d and the error %v, want 401", r.Status, err)
	}
}

// restart replaces the pods of the first release by a rollout.
func (i *installation) restart() {
	i.t.Helper()
	i.kubectl("rollout", "restart", "deployment/"+app)
	i.kubectl("rollout", "status", "deployment/"+app)
	i.awaitSettled(first)
}

func (i *installation) patchSecret(format string, args ...any) {
	i.t.Helper()
	i.kubectl("patch", "secret", app, "--type=merge", "--patch", fmt.Sprintf(format, args...))
}

// awaitCookies waits until a condition holds for the cookies of three nodes, and returns those of one.
func (i *installation) awaitCookies(condition string, holds func(admin.CookieNode) bool) admin.CookieNode {
	i.t.Helper()

	var cookies admin.Cookies

	i.await(condition, func() (err error) {
		cookies, err = ask(i.pods()[0], (*admin.Client).Cookies)
		if err == nil && (len(cookies.Nodes) != 3 || slices.ContainsFunc(cookies.Nodes, func(n admin.CookieNode) bool { return !holds(n) })) {
			return fmt.Errorf("the cookies are %+v", cookies.Nodes)
		}

		return err
	})

	return cookies.Nodes[0]
}
