package node

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"

	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/text/input"
)

// secretSetting collects the sources of a bearer token or of the cookie. The secret itself
// has a variable but no flag, because other users can read a command line. No error or log
// message contains it.
type secretSetting struct {
	name  string  // in the form of a flag, such as "admin-token"
	file  string  // value of the setting name + "-file"
	value *string // the variable's value; nil if it is not in the environment
}

func (b *secretSetting) fileSetting() string { return b.name + "-file" }

func (b *secretSetting) variable() string { return variableOf(b.name) }

// token returns the configured token, "" if there is none. A file takes precedence.
func (b *secretSetting) token() (string, error) {
	if b.file != "" {
		return b.readFile()
	}

	return b.fromVariable()
}

func (b *secretSetting) fromVariable() (string, error) {
	if b.value == nil {
		return "", nil
	}

	secret := strings.TrimSpace(*b.value)
	if secret == "" && *b.value != "" {
		return "", fmt.Errorf("variable %s contains only white space: set a value or remove the variable", b.variable())
	}

	return secret, nil
}

func (b *secretSetting) readFile() (string, error) {
	content, err := os.ReadFile(b.file)
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err // omit the path, in case the operator gave the token itself in its place
	}

	if err != nil {
		return "", fmt.Errorf("%s: %w: give the path of a readable file, or the token itself in %s", b.fileSetting(), err, b.variable())
	}

	token := input.Secret(content)
	if token == "" {
		return "", fmt.Errorf("token file %s is empty", b.file)
	}

	return token, nil
}

// warn logs a variable that is set but has no effect.
func (b *secretSetting) warn(log *slog.Logger) {
	switch {
	case b.value == nil:
	case *b.value == "" && b.file == "" && b.name != "cookie" && b.name != "admin-read-token":
		log.Warn("token variable is empty; the listener has no token", "variable", b.variable())
	case *b.value != "" && b.file != "":
		log.Warn("variable is overridden by a file", "variable", b.variable(), "setting", b.fileSetting())
	}
}

func (s *settings) secrets() []*secretSetting {
	return []*secretSetting{&s.adminToken, &s.adminReadToken, &s.gatewayToken, &s.cookie}
}

// secret returns the secret of that name, or nil.
func (s *settings) secret(name string) *secretSetting {
	for _, b := range s.secrets() {
		if input.Fold(name) == input.Fold(b.name) {
			return b
		}
	}

	return nil
}

// resolveSecrets puts the bearer tokens and the cookie into the configuration.
func (s *settings) resolveSecrets() error {
	var adminErr, readErr, gatewayErr, kindsErr, cookieErr error

	s.cfg.AdminToken, adminErr = s.adminToken.token()
	s.cfg.GatewayToken, gatewayErr = s.gatewayToken.token()
	s.cfg.AdminReadToken, readErr = s.adminReadToken.token()
	s.cfg.adminTokenFlag = s.fromFlag[s.adminToken.fileSetting()] || s.fromFlag[s.adminReadToken.fileSetting()]
	s.cfg.GatewayKindTokens, kindsErr = readKindTokens(s.kindTokensFile)

	s.cookie.file = s.cfg.CookieFile
	if s.cookie.file == "" {
		s.cfg.Cookie, cookieErr = s.cookie.fromVariable()
	}

	if s.cfg.Logger != nil {
		for _, b := range s.secrets() {
			b.warn(s.cfg.Logger)
		}
	}

	return errors.Join(adminErr, readErr, gatewayErr, kindsErr, cookieErr)
}

// validCookie checks that the cookie has exactly one source.
func (c Config) validCookie() error {
	switch {
	case c.Cookie == "" && c.CookieFile == "":
		return errors.New("no cookie is configured: set cookie-file or SEGUE_COOKIE; make one with: segue cookie gen FILE")
	case c.Cookie == "":
		return nil
	case c.CookieFile != "":
		return errors.New("both Cookie and CookieFile are set; set only one")
	}

	_, err := identity.ParseCookie(c.Cookie, identity.RequireStrong)
	if err != nil {
		return fmt.Errorf("SEGUE_COOKIE (Config.Cookie) must hold the cookie itself; for a path, set cookie-file: %w", err)
	}

	return nil
}

// cookieKeys returns the keys derived from the cookie, the current ones first, and the files that they were read
// from. If the cookie comes from Config.Cookie, files is nil.
func (c Config) cookieKeys() (keys []*identity.Keys, files *identity.CookieFiles, err error) {
	if c.Cookie == "" {
		files = identity.NewCookieFiles(c.CookieFile, c.Cluster, identity.RequireStrong)
		keys, err = files.Load()

		return keys, files, err
	}

	cookie, err := identity.ParseCookie(c.Cookie, identity.RequireStrong)
	if err != nil {
		return nil, nil, err
	}

	key, err := identity.Derive(cookie, c.Cluster)

	return []*identity.Keys{key}, nil, err
}
