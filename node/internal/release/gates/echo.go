package gates

import (
	"encoding/base64"
	"net/url"
	"strings"

	"github.com/segue-cluster/segue/internal/text/scrub"
)

// maskEchoes masks, in a text from the server at target, any credentials that the server may have echoed from the
// request.
func (list credentials) maskEchoes(target, text string) string {
	var secrets []string

	for _, span := range scrub.Secrets(target) {
		raw := target[span.Start:span.End]
		decoded, _ := url.QueryUnescape(raw) // "" if it is invalid
		secrets = append(secrets, raw, decoded, escapeQuery(raw))
	}

	if u, err := url.Parse(target); err == nil && u.User != nil {
		password, _ := u.User.Password()
		secrets = append(secrets, basicSecrets(u.User.Username()+":"+password)...)
	}

	for _, c := range list {
		secrets = append(secrets, c.value)

		if scheme, token, ok := strings.Cut(c.value, " "); ok {
			secrets = append(secrets, token)

			if pair, err := base64.StdEncoding.DecodeString(token); err == nil && strings.EqualFold(scheme, "Basic") {
				secrets = append(secrets, basicSecrets(string(pair))...)
			}
		}
	}

	return scrub.Text(scrub.Values(text, secrets))
}

// basicSecrets returns the forms in which a server could echo the Basic credentials USER:PASSWORD. The user is
// included, because some services take a token in its place.
func basicSecrets(pair string) []string {
	user, password, _ := strings.Cut(pair, ":")

	return []string{base64.StdEncoding.EncodeToString([]byte(pair)), user, password}
}
