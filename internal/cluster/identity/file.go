package identity

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/segue-cluster/segue/internal/text/input"
)

// ReadCookieFile parses the file at path with [ParseCookie], ignoring a byte order mark and surrounding white
// space. On Unix, the file must be accessible only to its owner (mode 0600 or 0400). A group-readable file that
// belongs to root is also accepted if the caller is not root, because Kubernetes mounts secrets that way for a pod
// with fsGroup.
//
// Errors name the file and the remedy, and may match fs.ErrNotExist or [ErrWeakCookie].
func ReadCookieFile(path string, policy Policy) (Cookie, error) {
	text, err := readSecret(path)
	if err != nil {
		return Cookie{}, err
	}

	cookie, err := ParseCookie(input.Secret([]byte(text)), policy)
	if err != nil {
		return Cookie{}, fmt.Errorf("cookie file %s: %w", path, err)
	}

	return cookie, nil
}

// WriteCookieFile makes a new cookie and writes it to a new file at path, with
// mode 0600. It never overwrites: if there is a file, the error matches
// fs.ErrExist and nothing was changed. After any other error there is no file.
func WriteCookieFile(path string) (Cookie, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) // #nosec G304 -- the operator names it
	if errors.Is(err, fs.ErrExist) {
		return Cookie{}, fmt.Errorf("cookie file %s already exists; choose another path or remove it first: %w",
			path, fs.ErrExist)
	}

	if err != nil {
		return Cookie{}, fmt.Errorf("cookie file: %w", err)
	}

	text := GenerateCookie()

	_, err = f.WriteString(text + "\n")
	if err == nil {
		err = f.Sync()
	}

	err = errors.Join(err, f.Close())
	if err != nil {
		return Cookie{}, fmt.Errorf("cookie file: %w", errors.Join(err, os.Remove(path)))
	}

	return ParseCookie(text, RequireStrong)
}

// mayBeCookie reports whether a path that cannot be opened may be the cookie itself, given by mistake instead of
// its file name, and so must not appear in errors. A base64 cookie can contain slashes, so a slash rules that out
// only if the path's first directory exists.
func mayBeCookie(path string) bool {
	if strings.Contains(strings.ToLower(path), prefix) {
		return true
	}

	if i := strings.IndexByte(strings.TrimPrefix(path, "/"), '/'); i > 0 {
		if _, err := os.Stat(path[:i+1]); err == nil {
			return false
		}
	}

	return checkStrength(path) == nil
}

func readSecret(path string) (string, error) {
	// Check the file type first, because opening a named pipe blocks until it has a writer.
	info, err := os.Stat(path)
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok && mayBeCookie(path) {
		return "", fmt.Errorf("cookie file %s: %w: the path looks like a cookie, so it is not shown; "+
			"give the path of a file, or the cookie itself in SEGUE_COOKIE", redacted, pathErr.Err)
	}

	if errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf(`cookie file %s does not exist; generate one with "segue cookie gen" and copy it to every node: %w`,
			path, fs.ErrNotExist)
	}

	if err != nil {
		return "", fmt.Errorf("cookie file: %w", err)
	}

	if !info.Mode().IsRegular() {
		return "", fmt.Errorf("cookie file %s is not a regular file (it is %s)", path, info.Mode().Type())
	}

	f, err := os.Open(path) // #nosec G304 -- the operator names it
	if err != nil {
		return "", fmt.Errorf("cookie file: %w", err)
	}

	defer f.Close()

	info, err = f.Stat()
	if err != nil { // check the open file, in case the path was replaced
		return "", fmt.Errorf("cookie file: %w", err)
	}

	if err := checkMode(info); err != nil {
		return "", fmt.Errorf("cookie file %s: %w; run: chmod 600 %s; for a mounted secret, "+
			"set its mode to 0400 and its uid to %d where it is declared", path, err, path, os.Geteuid())
	}

	content, err := io.ReadAll(io.LimitReader(f, MaxCookieBytes+1))
	if err != nil {
		return "", fmt.Errorf("cookie file: %w", err)
	}

	if len(content) > MaxCookieBytes {
		return "", fmt.Errorf("cookie file %s is longer than %d bytes: check the path", path, MaxCookieBytes)
	}

	return string(content), nil
}
