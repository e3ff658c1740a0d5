package traffic_test

import (
	"cmp"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// lenient serves every path, except on the release that the request names. The request also chooses the response.
func lenient(w http.ResponseWriter, r *http.Request) {
	switch name, value, _ := strings.Cut(r.Header.Get("Respond"), ": "); {
	case r.Header.Get("Refuser") == w.Header().Get("Release"):
		http.NotFound(w, r)
	case name == "Login" && r.Header.Get(value) == "":
		w.WriteHeader(http.StatusUnauthorized)
	case name == "Body":
		io.WriteString(w, value)
	case name == "Location":
		w.Header().Set("Content-Type", "text/javascript")
		http.Redirect(w, r, value, http.StatusFound)
	default:
		w.Header().Set(name, value)
		http.ServeContent(w, r, "a.js", time.Time{}, strings.NewReader("text"))
	}
}

func TestOnlyAssetsGetASecondTry(t *testing.T) {
	t.Parallel()

	const script, document = "Content-Type: text/javascript", "Content-Type: application/json"

	p := newPair(t, lenient, nil).passAll()

	for own, other := range map[string]string{"new": "old", "old": "new"} {
		p.assign(own)

		for _, c := range []struct {
			path, respond string
			status        int
		}{
			{"/app.js?v=2", script, 200},
			{"/[id].mjs", `Etag: "cached"`, 200},
			{"/app.css", "Content-Type: text/css; charset=utf-8", 200},
			{"/app.js.map", `Body: {"version":3,"sources":[]}`, 200},
			{"/app.wasm", "Content-Type: application/wasm", 200},
			{"/sans.woff2", "Body: wOF2", 200},
			{"/" + own + "/a%20b.json", document, 200},
			{"/" + own + "/app.js", "Login: Cookie", 200},

			{"/doc/42", script, 404},
			{"/doc/42?x=.js", script, 404},
			{"/doc/42;.js", script, 404},
			{"/doc/42.js", document, 404},
			{"/doc/42.js", "Body: private", 404},
			{"/doc/42.js", "Location: /release", 404},
			{"/doc/42.css", script, 404},
			{"/doc/42.js.map", `Body: {"version":3,"owner":"ada"}`, 404},
			{"/uploads/x.png", "Content-Type: image/png", 404},
			{"/uploads/x.js", "Login: Cookie", 404},
			{"/uploads/x.js", "Login: Authorization", 404},
			{"/uploads/x.js", "Cache-Control: max-age=60, Private", 404},
			{"/uploads/x.js", "Cache-Control: no-store", 404},
			{"/uploads/x.js", "Content-Disposition: attachment; filename=x.js", 404},
			{"/" + other + "/42", document, 404},
			{"/" + own + "/../doc/42", document, 404},
			{"/" + own + "/%2e%2e%2fdoc/42", document, 404},
			{"/" + own + "/%252e%252e/doc/42", document, 404},
			{"/" + own + "/..%5cdoc/42", document, 404},
			{"/" + own + "%2f42", document, 404},
		} {
			got := p.send(http.MethodGet, c.path, "", http.Header{
				"Refuser": {own}, "Respond": {c.respond}, "Sec-Fetch-Dest": {"script"}, "If-None-Match": {`"cached"`},
				"Cookie": {"a=b"}, "Authorization": {"Bearer c"},
			})

			if got.status != c.status || (got.release == own) != (c.status == http.StatusNotFound) || got.body == "" {
				t.Errorf("%s with %q: a client of the %s release got %+v, want status %d", c.path, c.respond, own, got, c.status)
			}
		}
	}
}

// The other release gets no cookies, so its session middleware starts a new session. That must not replace the client's.
func TestSecondTryKeepsTheClientsSession(t *testing.T) {
	t.Parallel()

	p := newPair(t, func(w http.ResponseWriter, r *http.Request) {
		session := cmp.Or(r.Header.Get("Cookie"), "session=anonymous")
		w.Header().Set("Set-Cookie", session)
		lenient(w, r)
	}, nil).passAll()

	for _, own := range []string{"new", "old"} {
		p.assign(own)

		for path, want := range map[string]string{"/app.js": "", "/" + own + "/app.js": "session=ada"} {
			resp := p.open(http.MethodGet, path, "", http.Header{"Refuser": {own}, "Respond": {"Etag: a"}, "Cookie": {"session=ada"}})
			resp.Body.Close()

			if got := resp.Header.Get("Set-Cookie"); resp.StatusCode != http.StatusOK || got != want {
				t.Errorf("%s: a client of the %s release got status %d and the cookie %q, want %q", path, own, resp.StatusCode, got, want)
			}
		}
	}
}
