package traffic

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestIdentify(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct {
		peer   string
		header http.Header
		want   string
	}{
		{"10.0.0.1:1", http.Header{"X-Forwarded-For": {"192.0.2.1:5, 10.0.0.9"}, "Cookie": {"a=b"}}, "192.0.2.1"},
		{"10.0.0.1:1", http.Header{"X-Real-Ip": {"2001:db8::1"}}, "2001:db8::1"},
		{"10.0.0.1:1", http.Header{"Forwarded": {`proto=https; For="[2001:db8::1]:7", for=10.0.0.9`}}, "2001:db8::1"},
		{"192.0.2.1:1", http.Header{"Authorization": {"Bearer a"}}, "192.0.2.1"},
		{"10.0.0.1:1", http.Header{"User-Agent": {"Mozilla/5.0"}, "Accept-Language": {"de"}, "Cookie": {"a=b"}}, "Mozilla/5.0de"},
		{"100.64.0.1:1", http.Header{"Authorization": {"Bearer a"}, "Cookie": {"a=b"}}, "Bearer a"},
		{"127.0.0.1:1", http.Header{"Cookie": {"a=b"}}, "a=b"},
		{"10.0.0.1:1", http.Header{"Upgrade": {"websocket"}}, "10.0.0.1/room"},
		{"10.0.0.1:1", http.Header{"Forwarded": {";=,"}}, "10.0.0.1:1"},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/room?after=7", http.NoBody)
		r.RemoteAddr, r.Header = tt.peer, tt.header

		if got := identify(r); got != tt.want {
			t.Errorf("the client at %s with %v is %q, want %q", tt.peer, tt.header, got, tt.want)
		}
	}
}
