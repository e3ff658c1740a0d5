package gates

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
)

// credentials are the lines of the file in the setting gate-credentials-file. Each line names the URLs that may
// receive its secret. The file is local to the node, so a caller of the admin API cannot obtain a secret by
// pointing a gate at another server.
type credentials []credential

type credential struct {
	prefix        *url.URL
	header, value string
}

// CheckCredentials reports why a gate-credentials-file cannot be used.
func CheckCredentials(file string) error {
	_, err := readCredentials(file)

	return err
}

// readCredentials reads a file, or nothing for an empty name. Errors never quote its content.
func readCredentials(file string) (credentials, error) {
	if file == "" {
		return nil, nil
	}

	b, err := os.ReadFile(file)
	if e, ok := errors.AsType[*fs.PathError](err); ok { // omit the path: the secret may have been given in its place
		err = e.Err
	}

	if err != nil {
		return nil, fmt.Errorf("failed to read gate-credentials-file: %w", err)
	}

	var list credentials

	for i, line := range strings.Split(strings.TrimPrefix(string(b), "\ufeff"), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}

		c, ok := parseCredential(line)
		if !ok {
			return nil, fmt.Errorf(`gate-credentials-file %s, line %d: want an http(s) URL followed by "bearer TOKEN", `+
				`"basic USER:PASSWORD" or "header NAME VALUE"`, file, i+1)
		}

		list = append(list, c)
	}

	return list, nil
}

func parseCredential(line string) (credential, bool) {
	prefix, rest := cutField(line)
	kind, secret := cutField(rest)
	c := credential{header: "Authorization"}

	switch strings.ToLower(kind) {
	case "bearer":
		c.value = "Bearer " + secret
	case "basic":
		c.value = "Basic " + base64.StdEncoding.EncodeToString([]byte(secret))
	case "header":
		c.header, secret = cutField(secret)
		c.header, c.value = strings.TrimSuffix(c.header, ":"), secret
	}

	var err error

	c.prefix, err = url.Parse(prefix)

	return c, err == nil && (c.prefix.Scheme == "http" || c.prefix.Scheme == "https") &&
		c.prefix.Host != "" && secret != "" && c.value != ""
}

func cutField(s string) (field, rest string) {
	if i := strings.IndexAny(s, " \t"); i >= 0 {
		return s[:i], strings.TrimSpace(s[i:])
	}

	return s, ""
}

// covers reports whether u has the scheme and host of the prefix, and a path at or below its path.
func (c credential) covers(u *url.URL) bool {
	dir := func(p string) string { return strings.TrimSuffix(path.Clean("/"+p), "/") + "/" }

	return u.Scheme == c.prefix.Scheme && strings.EqualFold(u.Host, c.prefix.Host) && strings.HasPrefix(dir(u.Path), dir(c.prefix.Path))
}

func (list credentials) cover(target string) bool {
	u, err := url.Parse(target)

	return err == nil && slices.ContainsFunc(list, func(c credential) bool { return c.covers(u) })
}

// RoundTrip adds the matching credentials to each request separately, so none follows a redirect
// out of its prefix.
func (list credentials) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context())

	for _, c := range list {
		if c.covers(req.URL) {
			req.Header.Set(c.header, c.value)
		}
	}

	return http.DefaultTransport.RoundTrip(req)
}
