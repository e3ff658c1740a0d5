package cli

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/text/input"
)

// maxTokenFile is the largest token file, in bytes.
const maxTokenFile = 4096

// client returns a client of the node that the flags name.
func (a *app) client() (*admin.Client, error) {
	if err := a.locate(); err != nil {
		return nil, err
	}

	token := input.FirstToken(a.Getenv("SEGUE_TOKEN"))

	if a.tokenFile != "" {
		b, err := readSmall(a.tokenFile)
		if err != nil {
			return nil, usagef("token file: %v", err)
		}

		token = input.FirstToken(input.Secret(b))
		if token == "" {
			return nil, usagef("token file %s is empty", a.tokenFile)
		}
	}

	roots, err := a.roots()
	if err != nil {
		return nil, err
	}

	c, err := admin.NewClient(admin.ClientConfig{
		Addr:     strings.TrimSpace(a.addr),
		Token:    token,
		Roots:    roots,
		Actor:    a.actor(),
		Progress: true,
	})
	if err != nil {
		return nil, usagef("%v", err)
	}

	return c, nil
}

// roots returns the certificate authorities of --ca-file, or nil for the system roots.
func (a *app) roots() (*x509.CertPool, error) {
	if a.caFile == "" {
		return nil, nil //nolint:nilnil // a nil pool selects the system roots
	}

	b, err := os.ReadFile(a.caFile)
	if err != nil {
		return nil, usagef("ca file: %v", err)
	}

	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(input.Text(b))) {
		return nil, usagef("ca file %s contains no PEM certificate", a.caFile)
	}

	return roots, nil
}

// inDirectory reports whether path names an existing directory before its last element.
func inDirectory(path string) bool {
	dir := filepath.Dir(path)
	_, err := os.Stat(dir)

	return err == nil && dir != "." && dir != "/"
}

func readSmall(path string) ([]byte, error) {
	f, err := os.Open(path)
	// Do not print path: the user may have passed the secret token in place of a file name.
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok && !inDirectory(path) {
		return nil, fmt.Errorf("%w: give the path of a readable file, or the token itself in SEGUE_TOKEN", pathErr.Err)
	}

	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s does not exist", path)
	}

	if err != nil {
		return nil, fmt.Errorf("open: %w", err)
	}
	defer f.Close()

	b, err := io.ReadAll(io.LimitReader(f, maxTokenFile+1))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}

	if len(b) > maxTokenFile {
		return nil, fmt.Errorf("%s is longer than %d bytes, too long for a token", path, maxTokenFile)
	}

	return b, nil
}

// within limits ctx to --timeout, or to byDefault if the flag is unset. Zero means no limit.
func (a *app) within(ctx context.Context, byDefault time.Duration) (context.Context, context.CancelFunc) {
	d := a.timeout
	if d == 0 {
		d = byDefault
	}

	if d == 0 {
		return context.WithCancel(ctx)
	}

	return context.WithTimeout(ctx, d)
}

// withClient runs f with a client, under the command's timeout.
func (a *app) withClient(ctx context.Context, f func(ctx context.Context, c *admin.Client) error) error {
	return a.withClientFor(ctx, defaultTimeout, f)
}

// withClientFor is withClient with another default for --timeout, 0 for none.
func (a *app) withClientFor(ctx context.Context, limit time.Duration, f func(ctx context.Context, c *admin.Client) error) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	defer c.Close()

	ctx, cancel := a.within(ctx, limit)
	defer cancel()

	return f(ctx, c)
}

// actor returns the caller's name for audit records.
func (a *app) actor() string {
	if s := a.Getenv("SEGUE_ACTOR"); s != "" {
		return s
	}

	user := a.Getenv("USER")
	if user == "" {
		user = a.Getenv("LOGNAME")
	}

	host, err := os.Hostname()

	switch {
	case user == "" && err != nil:
		return "segue"
	case user == "":
		return "segue@" + host
	case err != nil:
		return user
	}

	return user + "@" + host
}

// Bounds of the backoff in retry.
const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = 2 * time.Second
)

// retry repeats a change until the cluster accepts or refuses it, or ctx ends. The change must be idempotent.
func retry[T any](ctx context.Context, a *app, change func(ctx context.Context) (T, error)) (T, error) {
	backoff := clock.Backoff{Min: minBackoff, Max: maxBackoff}

	for {
		v, err := change(ctx)

		switch {
		case a.showProgress(ctx, err):
			continue
		case errors.Is(err, segue.ErrNoLeader), errors.Is(err, segue.ErrRetry), errors.Is(err, segue.ErrNotOwner),
			errors.Is(err, segue.ErrOutcomeUnknown), errors.Is(err, segue.ErrDeadline):
		default:
			return v, err
		}

		a.Notef("%v; retrying", err)

		if !backoff.Wait(ctx) {
			return v, err
		}
	}
}
