package httpapi

import (
	"net/url"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// callPrefix begins the path of every call.
const callPrefix = "/v1/call/"

// CallPath returns the path of a call, percent-encoded as [Gateway] takes it.
func CallPath(to segue.Address, message string) string {
	return callPrefix + apiwire.ProcessPath(to) + "/" + url.PathEscape(message)
}

// ParseCallPath reads the path of a call as it was sent, percent-encoded (see
// [url.URL.EscapedPath]).
func ParseCallPath(escaped string) (to segue.Address, message string, err error) {
	if !strings.HasPrefix(escaped, callPrefix) {
		return segue.Address{}, "", problem(apiwire.CodeNoPath, "unknown path %s; calls use %s{kind}/{key}/{message}", escaped, callPrefix)
	}

	to, parts, err := parseProcessPath(escaped, callPrefix, "kind", "key", "message")
	if err != nil {
		return segue.Address{}, "", err
	}

	if err := checkName("message", parts[2]); err != nil {
		return segue.Address{}, "", err
	}

	return to, parts[2], nil
}

// parseProcessPath parses the segments after prefix, of which the first two name a process. There must be one for
// each name in want. An unencoded slash in the key is refused, because a proxy that decodes slashes may also have
// merged them and so changed the key.
func parseProcessPath(escaped, prefix string, want ...string) (p segue.Address, parts []string, err error) {
	parts = strings.Split(strings.TrimPrefix(escaped, prefix), "/")
	if len(parts) != len(want) {
		return p, nil, badRequest("the path has %d segments after %s, want %s; encode a slash in the key as %%2F",
			len(parts), prefix, strings.Join(want, ", "))
	}

	for i, what := range want {
		parts[i], err = url.PathUnescape(parts[i])
		if err != nil {
			return p, nil, badRequest("the %s in the path has invalid percent-encoding: %v", what, err)
		}
	}

	p = segue.Address{Kind: parts[0], Key: parts[1]}
	if err := p.Validate(); err != nil {
		return p, nil, badRequest("%v", err)
	}

	return p, parts, nil
}
