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

func TestTokensOverlap(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		cfg := config("1.0.0")
		cfg.AdminToken += "\r\nnext-admin"
		cfg.AdminReadToken += "\n\nnext-read"
		cfg.GatewayToken += "\nnext-gateway\n"

		n := testcluster.Volatile(seguetest.New(t)).Start(cfg)
		fillMemos(t, n, "cart", 1)

		state, gateway := n.Addrs().Admin+"/v1/states/cart/0", n.Addrs().Gateway+"/v1/openapi.json"

		for _, c := range []struct {
			target, authorization string
			want                  int
		}{
			{state, "Bearer " + adminToken, http.StatusOK},
			{state, "bearer next-admin", http.StatusOK},
			{state, "Bearer " + readToken, http.StatusForbidden},
			{state, "BEARER  next-read", http.StatusForbidden},
			{state, "Bearer next-gateway", http.StatusUnauthorized},
			{state, "Token next-admin", http.StatusUnauthorized},
			{gateway, "Bearer " + gatewayToken, http.StatusOK},
			{gateway, "bearer next-gateway", http.StatusOK},
			{gateway, "Bearer ", http.StatusUnauthorized},
		} {
			req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+c.target, nil)
			req.Header.Set("Authorization", c.authorization)

			resp, err := n.HTTPClient().Do(req)
			if err != nil {
				t.Fatal(err)
			}

			resp.Body.Close()

			if resp.StatusCode != c.want {
				t.Errorf("%s with %q: status %d, want %d", c.target, c.authorization, resp.StatusCode, c.want)
			}
		}
	})
}

func TestASecondLineMustBeAToken(t *testing.T) {
	t.Parallel()

	for line, want := range map[string]string{
		"#production":                "several lines",
		"rotated in March":           "several lines",
		"---":                        "several lines",
		"s3cret-next\ns3cret-oldest": "several lines",
		readToken:                    "equals the admin token",
	} {
		cfg := config("1.0.0")
		cfg.AdminToken += "\n" + line

		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("with %q: Validate() = %v, want %q and no token", line, err, want)
		}
	}
}
