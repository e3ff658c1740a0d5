//go:build scenarios

package service_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/seguetest"
)

func TestDashboardWithTheReadOnlyToken(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		n := c.Start(config("1.0.0"))
		fillMemos(t, n, "cart", 1)

		for page, want := range map[string]int{
			"/": 200, "/?kinds": 200, "/?kind=cart": 200, "/?rollouts": 200, "/?rollout=1": 404, "/?node=" + n.Name().String(): 200,
			"/dashboard/page.js": 200, "/v1/events": 200, "/?process=cart/0": 403, "/?kind=cart&process=cart/0": 403,
		} {
			if status, text := request(t, n, readToken, http.MethodGet, n.Addrs().Admin+page, ""); status != want || strings.Contains(text, private) {
				t.Errorf("%s: status %d, want %d and no state: %s", page, status, want, text)
			}
		}

		browser, err := n.HTTPClient().Get("http://anyone:" + readToken + "@" + n.Addrs().Admin) //nolint:noctx // simulated time
		if err != nil {
			t.Fatal(err)
		}
		defer browser.Body.Close()

		if browser.StatusCode != http.StatusOK {
			t.Errorf("the token as a password: %s", browser.Status)
		}
	})
}

func TestGatewayTokenReachesOnlyItsKinds(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		n := c.Start(config("1.0.0"))
		fillMemos(t, n, "cart", 1)
		fillMemos(t, n, "vault", 1)

		for _, tt := range []struct {
			token, method, path, body string
			status                    int
			has, lacks                string
		}{
			{cartToken, "POST", "/v1/call/cart/0/get", "", 200, private, "forbidden"},
			{cartToken, "GET", "/v1/call/cart/0/get", "", 200, private, "forbidden"},
			{cartToken, "POST", "/v1/call/vault/0/set", `{"text":"overwritten"}`, 403, "limited to: cart", private},
			{cartToken, "POST", "/v1/call/%76ault/0/get", "", 403, "limited to: cart", private},
			{cartToken, "GET", "/v1/call/vault/0/get", "", 403, "limited to: cart", private},
			{cartToken, "POST", "/v1/call/absent/0/get", "", 403, "limited to: cart", "vault"},
			{cartToken, "GET", "/v1/openapi.json", "", 200, "/cart/", "vault"},
			{gatewayToken, "GET", "/v1/openapi.json", "", 200, "/vault/", private},
			{gatewayToken, "POST", "/v1/call/vault/0/get", "", 200, private, "overwritten"},
			{readToken, "POST", "/v1/call/cart/0/get", "", 401, "wrong", private},
			{"", "POST", "/v1/call/cart/0/get", "", 401, "token", private},
		} {
			status, text := request(t, n, tt.token, tt.method, n.Addrs().Gateway+tt.path, tt.body)
			if status != tt.status || !strings.Contains(text, tt.has) || strings.Contains(text, tt.lacks) {
				t.Errorf("%+v: got %d %s", tt, status, text)
			}
		}

		if status, _ := request(t, n, cartToken, http.MethodGet, n.Addrs().Admin+"/v1/status", ""); status != http.StatusUnauthorized {
			t.Errorf("a gateway token got status %d from the admin API", status)
		}
	})
}
