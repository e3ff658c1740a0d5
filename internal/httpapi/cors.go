package httpapi

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"
)

// anyOrigin allows pages of all origins.
const anyOrigin = "*"

// ParseOrigin returns an origin as browsers send it: in lower case, without a default port or a
// trailing slash. "*" stands for all origins.
func ParseOrigin(text string) (string, error) {
	if text == anyOrigin {
		return text, nil
	}

	u, err := url.Parse(strings.ToLower(text))
	if err != nil || u.Scheme == "" || u.Hostname() == "" ||
		strings.ContainsFunc(u.Host, func(r rune) bool { return r == '*' || r > unicode.MaxASCII }) ||
		strings.TrimSuffix(strings.ToLower(text), "/") != u.Scheme+"://"+u.Host {
		return "", fmt.Errorf("%q is not an origin: write scheme and host in ASCII, "+
			"as in https://app.example.com or http://localhost:3000, or *", text)
	}

	defaultPort := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]

	return u.Scheme + "://" + strings.TrimSuffix(u.Host, defaultPort), nil
}

// A cors lists the origins whose pages may use a listener. It is empty by default.
type cors []string

func newCORS(origins []string) cors {
	var c cors

	for _, text := range origins {
		if origin, err := ParseOrigin(text); err == nil { // an invalid one matches nothing
			c = append(c, origin)
		}
	}

	return c
}

func (c cors) allows(r *http.Request) bool {
	if len(c) == 0 {
		return false
	}

	origin := r.Header.Get("Origin")

	return origin != "" && (slices.Contains(c, origin) || slices.Contains(c, anyOrigin))
}

// handle sets the CORS headers, also for errors, and reports whether it has answered a preflight
// request. Browsers send those without the token.
func (c cors) handle(w http.ResponseWriter, r *http.Request) bool {
	h := w.Header()
	if len(c) > 0 {
		h.Set("Vary", "Origin")
	}

	if !c.allows(r) {
		return false
	}

	h.Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))

	if r.Method != http.MethodOptions || r.Header.Get("Access-Control-Request-Method") == "" {
		h.Set("Access-Control-Expose-Headers", headerOwner+", "+headerToken+", Retry-After")

		return false
	}

	h.Set("Access-Control-Allow-Methods", "GET, POST")
	h.Set("Access-Control-Allow-Headers", r.Header.Get("Access-Control-Request-Headers"))
	h.Set("Access-Control-Max-Age", "600")
	w.WriteHeader(http.StatusNoContent)

	return true
}
