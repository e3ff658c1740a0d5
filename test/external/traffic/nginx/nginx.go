// Package nginx runs nginx with the configuration in docs/guides/deploy.md. It changes only addresses.
package nginx

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/ports"
)

// mainConfig holds what a distribution's nginx.conf would, with all files in the prefix directory.
const mainConfig = `daemon off;
master_process off;
pid nginx.pid;
events {}
http {
access_log off;
client_body_temp_path temp;
proxy_temp_path temp;
fastcgi_temp_path temp;
uwsgi_temp_path temp;
scgi_temp_path temp;
%s}
`

var (
	block    = regexp.MustCompile("(?s)```nginx\n(.*?)```")
	upstream = regexp.MustCompile(`server [\d.]+:\d+`)
	listener = regexp.MustCompile(`listen \d+`)
)

// A Front holds the addresses at which nginx listens.
type Front struct{ HTTP, GRPC string }

// Start starts nginx in a fleet, and does not wait for it. The backends take the first places in the list of upstreams. The
// other places get addresses at which nothing listens.
func Start(ctx context.Context, f *fleet.Fleet, backends ...string) (Front, error) {
	site, err := readGuide(ctx)
	if err != nil {
		return Front{}, err
	}

	places, listeners := len(upstream.FindAllString(site, -1)), len(listener.FindAllString(site, -1))
	if places < len(backends) || listeners != 2 {
		return Front{}, fmt.Errorf("the guide has %d upstreams and %d listeners, want at least %d and 2", places, listeners, len(backends))
	}

	free, err := ports.Free(listeners + places - len(backends))
	if err != nil {
		return Front{}, err
	}

	site = substitute(site, listener, "listen ", free[:listeners])
	site = substitute(site, upstream, "server ", slices.Concat(backends, free[listeners:]))

	file := filepath.Join(f.Dir, "nginx.conf")
	if err := os.WriteFile(file, fmt.Appendf(nil, mainConfig, site), 0o600); err != nil {
		return Front{}, err
	}

	_, err = f.Start("nginx", fleet.Command{Args: []string{"/usr/sbin/nginx", "-e", "stderr", "-p", f.Dir, "-c", file}})

	return Front{HTTP: free[0], GRPC: free[1]}, err
}

func readGuide(ctx context.Context) (site string, err error) {
	root, err := fleet.Root(ctx)
	if err != nil {
		return "", err
	}

	guide, err := os.ReadFile(filepath.Join(root, "docs", "guides", "deploy.md"))
	if err != nil {
		return "", err
	}

	blocks := block.FindAllSubmatch(guide, -1)
	if len(blocks) != 1 {
		return "", errors.New("docs/guides/deploy.md must have exactly one nginx configuration")
	}

	return string(blocks[0][1]), nil
}

// substitute gives each match of a directive the next address.
func substitute(site string, directive *regexp.Regexp, prefix string, addrs []string) string {
	return directive.ReplaceAllStringFunc(site, func(string) string {
		next := addrs[0]
		addrs = addrs[1:]

		return prefix + next
	})
}
